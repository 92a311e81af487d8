{{- include "fastpaca.check" . }}
{{- $name := include "fastpaca.name" . }}
{{- $shutdown := .Values.shutdown }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "fastpaca.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # All at once: the first pod is not ready before it has seen the others.
  podManagementPolicy: Parallel
  # One by one, each ready (recovered, with a quorum, caught up) for a moment before the next.
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  # Scaling down keeps the disks. A node is drained first, then scaled away, then its claim deleted
  # by hand.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "fastpaca.selector" . | nindent 6 }}
  template:
    metadata:
      # No version of the chart: it would restart the nodes for nothing.
      labels:
        {{- include "fastpaca.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or .Values.podAnnotations (not .Values.serviceMonitor.enabled) }}
      annotations:
        {{- if not .Values.serviceMonitor.enabled }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "{{ .Values.metrics.port | default 4000 | int }}"
        prometheus.io/path: /metrics
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
    spec:
      # Serve on, hand over leaderships and finish requests, sync the log, before the kill.
      terminationGracePeriodSeconds: {{ div (add $shutdown.delayMs $shutdown.timeoutMs 40999) 1000 }}
      automountServiceAccountToken: false
      enableServiceLinks: false # they would set FASTPACA_PORT and the like
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ . }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: {{ .Values.spread.machines }}
          {{- if eq .Values.spread.machines "DoNotSchedule" }}
          # maxSkew alone allows 2+1 pods on two machines. With fewer machines than minDomains, each
          # gets one pod at most. This is the limit of replicas, so that scaling restarts no node.
          minDomains: 64
          {{- end }}
          labelSelector:
            matchLabels:
              {{- include "fastpaca.selector" . | nindent 14 }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ .Values.spread.zones }}
          labelSelector:
            matchLabels:
              {{- include "fastpaca.selector" . | nindent 14 }}
      containers:
        - name: fastpaca
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          ports:
            - {name: http, containerPort: 4000}
            {{- with .Values.metrics.port }}
            - {name: metrics, containerPort: {{ int . }}}
            {{- end }}
          env:
            {{- include "fastpaca.env" . | nindent 12 }}
          {{- if and .Values.archive.enabled .Values.archive.secret }}
          envFrom:
            - secretRef: {name: {{ .Values.archive.secret }}}
          {{- end }}
          # The port opens when the log is read. 10 minutes are for the log of a large node.
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # The process answers. This says nothing about peers: restarting a node does not bring
          # back another.
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      {{- if or .Values.tls.secret .Values.extraVolumes }}
      volumes:
        {{- with .Values.tls.secret }}
        - name: tls
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}

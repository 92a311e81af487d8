{{- include "fastpaca.check" . }}
{{- $name := include "fastpaca.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "fastpaca.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ if (.Values.restore).enabled }}0{{ else }}{{ .Values.replicas }}{{ end }}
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
    {{- include "fastpaca.pod" (list . "fastpaca.nodePod") | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "fastpaca.claim" . | nindent 8 }}

{{- define "fastpaca.nodePod" -}}
{{- $shutdown := .Values.shutdown }}
{{- $mountsLogin := include "fastpaca.mountsLogin" . }}
metadata:
  # No version of the chart: it would restart the nodes for nothing.
  labels:
    {{- include "fastpaca.selector" . | nindent 4 }}
  {{- if not .Values.serviceMonitor.enabled }}
  {{- $port := .Values.metrics.port | default 4000 | int | toString }}
  {{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" $port "prometheus.io/path" "/metrics" }}
  annotations: {{ mergeOverwrite $scrape (.Values.podAnnotations | default dict) | toJson }}
  {{- end }}
spec:
  # Serve on, hand over leaderships and finish requests, sync the log, before the kill.
  terminationGracePeriodSeconds: {{ div (add $shutdown.delayMs ($shutdown.timeoutMs | default 300000) 40999) 1000 }}
  {{- include "fastpaca.placement" . | nindent 2 }}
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
          {{- include "fastpaca.selector" . | nindent 10 }}
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: {{ .Values.spread.zones }}
      labelSelector:
        matchLabels:
          {{- include "fastpaca.selector" . | nindent 10 }}
  containers:
    - name: fastpaca
      ports:
        - {name: http, containerPort: 4000}
        {{- with .Values.metrics.port }}
        - {name: metrics, containerPort: {{ int . }}}
        {{- end }}
      env:
        {{- include "fastpaca.env" . | nindent 8 }}
      {{- if and .Values.archive.enabled .Values.archive.secret (not $mountsLogin) }}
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
        {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        {{- if .Values.tls.secret }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
        {{- if $mountsLogin }}
        - {name: archive-login, mountPath: /archive-login, readOnly: true}
        {{- end }}
  volumes:
    {{- with .Values.tls.secret }}
    - name: tls
      secret: {secretName: {{ . }}, defaultMode: 0440}
    {{- end }}
    {{- if $mountsLogin }}
    - name: archive-login
      secret: {secretName: {{ .Values.archive.secret }}, defaultMode: 0440}
    {{- end }}
{{- end }}

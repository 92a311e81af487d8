{{- if .Values.backup.enabled }}
{{- $name := include "fastpaca.name" . }}
{{- $backup := .Values.backup }}
{{- $tls := .Values.tls.secret }}
{{- if eq (empty $backup.s3.url) (empty $backup.claim) }}
{{- fail "backup needs one destination: set backup.s3.url or backup.claim" }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels:
    {{- include "fastpaca.labels" . | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  timeZone: Etc/UTC
  # A second backup to the same destination would take over from the first.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2 # each attempt resumes
      template:
        metadata:
          labels:
            {{- include "fastpaca.backupSelector" . | nindent 12 }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          {{- with .Values.serviceAccountName }}
          serviceAccountName: {{ . }}
          {{- end }}
          {{- with .Values.image.pullSecrets }}
          imagePullSecrets:
            {{- range . }}
            - name: {{ . }}
            {{- end }}
          {{- end }}
          {{- with .Values.nodeSelector }}
          nodeSelector:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.tolerations }}
          tolerations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
              {{- with .Values.image.pullPolicy }}
              imagePullPolicy: {{ . }}
              {{- end }}
              args:
                - backup
                - {{ $backup.s3.url | default "/backup" | quote }}
                - --addr={{ if $tls }}https{{ else }}http{{ end }}://{{ $name }}:4000
                - --keep={{ int $backup.keep }}
              env:
                - name: FASTPACA_API_KEY
                  valueFrom: {secretKeyRef: {name: {{ .Values.secret.existing | default $name }}, key: api-key, optional: true}}
                {{- if $tls }}
                - {name: SSL_CERT_FILE, value: /tls/ca.crt}
                {{- end }}
                {{- with $backup.s3.endpoint }}
                - {name: AWS_ENDPOINT_URL, value: {{ quote . }}}
                {{- end }}
                {{- with $backup.s3.region }}
                - {name: AWS_REGION, value: {{ quote . }}}
                {{- end }}
              {{- with $backup.s3.secret }}
              envFrom:
                - secretRef: {name: {{ . }}}
              {{- end }}
              resources:
                {{- toYaml $backup.resources | nindent 16 }}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
          {{- if or $tls $backup.claim }}
              volumeMounts:
                {{- if $backup.claim }}
                - {name: backup, mountPath: /backup}
                {{- end }}
                {{- if $tls }}
                - {name: tls, mountPath: /tls, readOnly: true}
                {{- end }}
          volumes:
            {{- with $backup.claim }}
            - name: backup
              persistentVolumeClaim: {claimName: {{ . }}}
            {{- end }}
            {{- with $tls }}
            - name: tls
              secret: {secretName: {{ . }}, items: [{key: ca.crt, path: ca.crt}]}
            {{- end }}
          {{- end }}
{{- end }}

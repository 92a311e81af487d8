{{- if .Values.backup.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "fastpaca.name" . }}-backup
  labels:
    {{- include "fastpaca.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: Etc/UTC
  {{- if (.Values.restore).enabled }}
  suspend: true
  {{- end }}
  # A second backup to the same destination would take over from the first.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2 # each attempt resumes
      template:
        {{- include "fastpaca.pod" (list . "fastpaca.backupPod") | nindent 8 }}
{{- end }}

{{- define "fastpaca.backupPod" -}}
{{- $name := include "fastpaca.name" . }}
{{- $backup := .Values.backup }}
{{- $tls := .Values.tls.secret }}
metadata:
  labels:
    {{- include "fastpaca.backupSelector" . | nindent 4 }}
spec:
  restartPolicy: Never
  containers:
    - name: backup
      args:
        - backup
        - {{ include "fastpaca.backupLocation" . }}
        - --addr={{ if $tls }}https{{ else }}http{{ end }}://{{ $name }}:4000
        - --keep={{ int $backup.keep }}
      env:
        - name: FASTPACA_API_KEY
          valueFrom: {secretKeyRef: {name: {{ .Values.secret.existing }}, key: api-key, optional: true}}
        {{- include "fastpaca.backupEnv" . | nindent 8 }}
      {{- with $backup.s3.secret }}
      envFrom:
        - secretRef: {name: {{ . }}}
      {{- end }}
      resources: {{ toJson $backup.resources }}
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

{{/* Name of all objects: "fastpaca" for a release of that name, else RELEASE-fastpaca. At most 45
characters, because those of the pods and of their labels derive from it and may have 63. */}}
{{- define "fastpaca.name" -}}
{{- $name := .Release.Name }}
{{- if not (contains "fastpaca" $name) }}
{{- $name = printf "%s-fastpaca" (trunc 36 $name | trimSuffix "-") }}
{{- end }}
{{- trunc 45 $name | trimSuffix "-" }}
{{- end }}

{{/* Labels that select the pods. Kubernetes refuses to change them. */}}
{{- define "fastpaca.selector" -}}
app.kubernetes.io/name: fastpaca
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Labels of the backup's pods. The Services must not select them. */}}
{{- define "fastpaca.backupSelector" -}}
app.kubernetes.io/name: fastpaca-backup
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "fastpaca.labels" -}}
{{ include "fastpaca.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* A number or word as the value of a variable: 16777216, not 1.6777216e+07. */}}
{{- define "fastpaca.value" -}}
{{- if kindIs "float64" . }}{{ int64 . | toString | quote }}{{ else }}{{ toString . | quote }}{{ end }}
{{- end }}

{{/* The destination of backups, and the source of a restore. */}}
{{- define "fastpaca.backupLocation" -}}
{{- $backup := .Values.backup }}
{{- if eq (empty $backup.s3.url) (empty $backup.claim) }}
{{- fail "backups need one location: set backup.s3.url or backup.claim" }}
{{- end }}
{{- $backup.s3.url | default "/backup" | quote }}
{{- end }}

{{/* Rejects a step of a restore that would stop a running store, or start a second one. */}}
{{- define "fastpaca.checkRestore" -}}
{{- $name := include "fastpaca.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $running := dig "spec" "replicas" 0 $set | int }}
{{- if (.Values.restore).enabled }}
{{- if $running }}
{{- fail "restore.enabled would stop the running nodes: first scale them to 0 and delete their volumes (docs/kubernetes.md)" }}
{{- end }}
{{- /* The first claim stays when a restore resumes. The restore itself rejects a volume with other data. */}}
{{- range (lookup "v1" "PersistentVolumeClaim" $namespace "").items }}
{{- if regexMatch (printf "^data-%s-[1-9][0-9]*$" $name) .metadata.name }}
{{- fail (printf "the volume claim %s belongs to the old store, which would start beside the restored one: delete it" .metadata.name) }}
{{- end }}
{{- end }}
{{- else if and $set (not $running) }}
{{- with lookup "batch/v1" "Job" $namespace (printf "%s-restore" $name) }}
{{- if not (dig "status" "succeeded" 0 .) }}
{{- fail (printf "the Job %s-restore has not succeeded: wait for it, or delete it and its volume to start an empty store" $name) }}
{{- end }}
{{- if gt (int $.Values.replicas) 3 }}
{{- fail "three empty nodes could form a store of their own: start the restored store with replicas=3, and add the others when it is ready" }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Refuses what the schema cannot see. */}}
{{- define "fastpaca.check" -}}
{{- if not .Values.image.repository }}
{{- fail "image.repository is empty: build the image, push it, and set image.repository and image.tag (docs/kubernetes.md)" }}
{{- end }}
{{- if not .Values.secret.existing }}
{{- $create := "secret.existing is empty: create a secret with the keys api-key and cluster-secret, and name it there (docs/kubernetes.md)." }}
{{- $keep := "To keep the secret that an earlier chart has created, set secret.existing=%s. Helm leaves it in place; tell other tools not to prune it." }}
{{- fail (print $create " " (printf $keep (include "fastpaca.name" .))) }}
{{- end }}
{{- $replicas := int .Values.replicas }}
{{- if eq $replicas 2 }}
{{- fail "replicas is 2: the loss of either node would stop both; use 1, or 3 and more" }}
{{- end }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "fastpaca.name" .) }}
{{- if $live }}
{{- $now := int $live.spec.replicas }}
{{- if lt $replicas (sub $now 1 | int) }}
{{- fail (printf "replicas is %d, and %d nodes run: drain the last one, then go down to %d" $replicas $now (sub $now 1)) }}
{{- end }}
{{- end }}
{{- include "fastpaca.checkRestore" . }}
{{- if eq (.Values.tls.mode | default "") "require" }}
{{- if not .Values.tls.secret }}
{{- fail "tls.mode=require needs tls.secret" }}
{{- end }}
{{- if not .Values.metrics.port }}
{{- fail "tls.mode=require would reject Prometheus on the clients' port: set metrics.port" }}
{{- end }}
{{- end }}
{{- $archive := .Values.archive }}
{{- if and $archive.enabled (eq $archive.adapter "postgres") (not $archive.secret) }}
{{- fail "archive.secret is empty: name a secret with the key DATABASE_URL" }}
{{- end }}
{{- if and $archive.enabled (eq $archive.adapter "s3") (not $archive.s3.bucket) }}
{{- fail "archive.s3.bucket is empty: name a bucket that exists" }}
{{- end }}
{{- end }}

{{/* What precedes the name of a page, such as docs/backup.md: manualUrl with one slash, or nothing. */}}
{{- define "fastpaca.manual" -}}
{{- with .Values.manualUrl }}{{ trimSuffix "/" . }}/{{ end }}
{{- end }}

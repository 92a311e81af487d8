{{- /* The files are generated from deploy/prometheus/alerts.yml and deploy/grafana/fastpaca.json, because a
chart cannot read outside its directory: go test ./deploy -run TestChartCopies -update */}}
{{- $manual := include "fastpaca.manual" . }}
{{- if (.Values.prometheusRule).enabled }}
{{- $alerts := .Files.Get "files/alerts.json" | replace `"runbook_url":"` (print `"runbook_url":"` $manual) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "fastpaca.name" . }}
  labels:
    {{- merge (deepCopy (.Values.prometheusRule.labels | default dict)) (include "fastpaca.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  {{- mustFromJson $alerts | toYaml | nindent 2 }}
{{- end }}
{{- if (.Values.dashboard).enabled }}
{{- $dashboard := .Files.Get "files/dashboard.json" | mustFromJson }}
{{- if $manual }}
{{- $link := dict "title" "Manual: troubleshooting" "type" "link" "icon" "doc" "targetBlank" true }}
{{- $_ := set $link "url" (print $manual "docs/troubleshooting.md") }}
{{- $_ = set $dashboard "links" (list $link) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "fastpaca.name" . }}-dashboard
  labels:
    {{- include "fastpaca.labels" . | nindent 4 }}
    grafana_dashboard: "1"
data:
  fastpaca.json: {{ toJson $dashboard | quote }}
{{- end }}

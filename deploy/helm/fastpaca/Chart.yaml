apiVersion: v2
name: fastpaca
description: A cluster that keeps every message of every LLM conversation
type: application
version: 0.13.0
# The image's tag, unless image.tag is set. With latest, a pod that restarts could upgrade alone.
appVersion: v0.13.0
kubeVersion: ">=1.27.0-0" # keeps the claims of pods that are scaled away

# Adds TLS to compose.yaml. See docs/rotation.md, "Turn on TLS".
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.tls.yaml up -d --wait
#
# deploy/tls has ca.crt, and tls.crt with tls.key for the names fastpaca-1, fastpaca-2 and fastpaca-3.
# The user 65532 must be able to read them.

x-tls: &tls
  environment:
    FASTPACA_CLUSTER_TLS_CERT: /tls/tls.crt
    FASTPACA_CLUSTER_TLS_KEY: /tls/tls.key
    FASTPACA_CLUSTER_TLS_CA: /tls/ca.crt
  volumes: ["./tls:/tls:ro"]

services:
  fastpaca-1: *tls
  fastpaca-2: *tls
  fastpaca-3: *tls

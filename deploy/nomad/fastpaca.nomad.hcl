# A cluster with one node on each Nomad client that has the meta key fastpaca_data.
# docs/deployment.md#nomad has the steps.
variable "binary" {
  description = "The program on each client. Another path starts a rolling update."
  default     = "/usr/local/bin/fastpaca"
}

variable "user" {
  description = "The owner of the data directory. Empty: the user of the Nomad agent."
  default     = "fastpaca"
}

job "fastpaca" {
  # Give the key to exactly as many clients as the count. Otherwise an update could move nodes away from their data.
  constraint {
    attribute = "${meta.fastpaca_data}"
    operator  = "is_set"
  }
  constraint {
    operator = "distinct_hosts"
    value    = "true"
  }

  group "node" {
    count          = 3
    shutdown_delay = "5s" # for load balancers to notice that the service is gone

    update {
      max_parallel      = 1
      min_healthy_time  = "5s"
      healthy_deadline  = "15m" # includes the kill_timeout of the node that is replaced
      progress_deadline = "20m"
    }

    network {
      port "http" {}
    }

    # Keep this in the group. In the task, it would be registered after the seeds are rendered.
    service {
      name     = "fastpaca"
      provider = "nomad"
      port     = "http"
      check {
        type     = "http"
        path     = "/health/ready"
        interval = "2s"
        timeout  = "2s"
      }
    }

    task "server" {
      driver       = "raw_exec"
      user         = var.user
      kill_timeout = "345s" # replies of models may finish; the client's max_kill_timeout must allow it

      config {
        command = var.binary
        args    = ["server"]
      }

      env {
        FASTPACA_LISTEN = "${NOMAD_ADDR_http}"
        # The name and the data belong to the client. An update discards the directory of an allocation.
        FASTPACA_NODE_NAME     = "${node.unique.name}"
        FASTPACA_RAFT_DATA_DIR = "${meta.fastpaca_data}"
        FASTPACA_CLUSTER_SIZE  = "3"
      }

      # The node's own address comes first, so that the seeds are never empty. Each item of the
      # Nomad variable becomes a setting.
      template {
        destination = "secrets/fastpaca.env"
        env         = true
        change_mode = "noop" # or each new address would restart all nodes at once
        data        = <<-EOT
          FASTPACA_CLUSTER_SEED={{ env "NOMAD_ADDR_http" }}
          {{- range nomadService "fastpaca" }}{{ if ne .AllocID (env "NOMAD_ALLOC_ID") }},{{ .Address }}:{{ .Port }}{{ end }}{{ end }}
          {{ with nomadVar "nomad/jobs/fastpaca" }}{{ range .Tuples }}
          {{ .K }}={{ .V | toUnescapedJSON }}
          {{ end }}{{ end }}
        EOT
      }

      resources {
        cpu    = 1000
        memory = 1024
      }
    }
  }
}

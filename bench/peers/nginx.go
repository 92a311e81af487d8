package peers

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/fastpaca/context-store/archive/testserver"
)

// nginxConfig has one process relay requests and their streams, without a buffer on disk.
const nginxConfig = `daemon off; master_process off; pid nginx.pid; error_log stderr;
events { worker_connections 8192; }
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	client_max_body_size 8m; client_body_buffer_size 8m;
	server {
		listen %s;
		location = /ready { return 200; }
		location / { proxy_pass %s; proxy_http_version 1.1; proxy_buffering off; }
	}
}
`

// NginxArgs writes the configuration of a proxy for upstream into dir, and returns its command line.
func NginxArgs(addr netip.AddrPort, upstream, dir string) ([]string, error) {
	program, err := testserver.Program("nginx-light", "nginx", "/usr/sbin/nginx")
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "nginx.conf")
	err = os.WriteFile(file, fmt.Appendf(nil, nginxConfig, addr, upstream), 0o644)
	return []string{program, "-p", dir, "-c", file}, err
}

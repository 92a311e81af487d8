package access

import (
	"bytes"
	"fmt"
	"net/url"
	"strings"
)

// Origins are the origins whose pages may use the API although it has another one. The zero value
// has none.
type Origins struct {
	all   bool
	names []string
	below []originsBelow
}

// originsBelow are all hosts below a domain: https://*.example.com has the scheme "https://" and
// the domain ".example.com".
type originsBelow struct{ scheme, domain string }

// maxOrigins bounds the list, since each request of a page is compared with all of it.
const maxOrigins = 256

// ParseOrigins reads a list of origins, separated by commas or white space: scheme://host[:port],
// with *. in front of the host for all hosts below it. A single * stands for every origin.
func ParseOrigins(list string) (o Origins, err error) {
	names := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || strings.ContainsRune(" \t\r\n", r) })
	if len(names) > maxOrigins {
		return o, fmt.Errorf("the list has %d origins, and the maximum is %d; use https://*.example.com for many hosts", len(names), maxOrigins)
	}
	for _, name := range names {
		if name == "*" {
			o.all = true
			continue
		}
		scheme, host, ok := strings.Cut(name, "://")
		u, err := url.Parse(name)
		if !ok || err != nil || host == "" || u.User != nil || strings.ContainsAny(host, "/?#") {
			return o, fmt.Errorf("%q is not an origin; write scheme://host or scheme://host:port, as in https://app.example.com", name)
		}
		name = canonical(strings.ToLower(name))
		if domain, ok := strings.CutPrefix(host, "*"); ok && strings.HasPrefix(domain, ".") && len(domain) > 1 {
			scheme = strings.ToLower(scheme) + "://"
			o.below = append(o.below, originsBelow{scheme, name[len(scheme)+1:]})
		} else if strings.Contains(host, "*") {
			return o, fmt.Errorf("%q: a wildcard is allowed only as the first label of the host, as in https://*.example.com", name)
		} else {
			o.names = append(o.names, name)
		}
	}
	return o, nil
}

// canonical cuts the port that browsers leave out.
func canonical(origin string) string {
	if rest, ok := strings.CutSuffix(origin, ":443"); ok && strings.HasPrefix(origin, "https://") {
		return rest
	}
	if rest, ok := strings.CutSuffix(origin, ":80"); ok && strings.HasPrefix(origin, "http://") {
		return rest
	}
	return origin
}

// None says whether the list is empty.
func (o *Origins) None() bool { return !o.all && len(o.names) == 0 && len(o.below) == 0 }

// All says whether the list has every origin.
func (o *Origins) All() bool { return o.all }

// Has says whether the list has the origin, as a browser sends it.
func (o *Origins) Has(origin []byte) bool {
	if len(origin) == 0 {
		return false
	}
	if o.all {
		return true
	}
	for _, name := range o.names {
		if string(origin) == name {
			return true
		}
	}
	for _, b := range o.below {
		if host, ok := bytes.CutPrefix(origin, []byte(b.scheme)); ok && len(host) > len(b.domain) && bytes.HasSuffix(host, []byte(b.domain)) {
			return true
		}
	}
	return false
}

// Sender are the headers by which a browser says which page a request comes from.
type Sender struct {
	Host          []byte
	ForwardedHost []byte // X-Forwarded-Host: what Host was before a proxy
	Origin        []byte
	Site          []byte // Sec-Fetch-Site
}

// Foreign says whether a page of another origin sends the request. A request without Origin and
// Sec-Fetch-Site comes from a program, or is a read of the same page.
//
// Browsers leave Sec-Fetch-Site out on plain HTTP, and Chromium with WebSockets. Then the hosts are
// compared. No page can set X-Forwarded-Host without a preflight, so it can be believed here.
func (s *Sender) Foreign() bool {
	if len(s.Site) > 0 {
		return string(s.Site) != "same-origin" && string(s.Site) != "none"
	}
	if len(s.Origin) == 0 {
		return false
	}
	scheme, host, ok := bytes.Cut(s.Origin, []byte("://"))
	if !ok {
		return true // "null": a file, or a page that is locked in
	}
	before, _, _ := bytes.Cut(s.ForwardedHost, []byte(","))
	return !sameHost(scheme, host, s.Host) && !sameHost(scheme, host, bytes.TrimSpace(before))
}

// sameHost compares the host of an origin with a Host header, which may name the scheme's own port.
func sameHost(scheme, host, header []byte) bool {
	if bytes.EqualFold(host, header) {
		return true
	}
	port := ":80"
	if string(scheme) == "https" {
		port = ":443"
	}
	plain, ok := bytes.CutSuffix(header, []byte(port))
	return ok && bytes.EqualFold(host, plain)
}

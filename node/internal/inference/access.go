package inference

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// This file implements access control for the prediction server. On a loopback address, any program
// on this machine is allowed, but web pages are allowed only if their origin is configured. The
// server also checks the Host header, to prevent DNS rebinding attacks. The bearer tokens
// decide what a caller may do; see token.go.

// admit rejects unauthorised requests and responds to CORS preflight requests. It reports whether
// the request still needs to be handled.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) bool {
	if !s.remote && !IsLoopbackHost(r.Host) {
		s.fail(w, r, newRequestError(failedHost,
			fmt.Errorf("host %q is not allowed; use localhost or a loopback address", r.Host)))
		return false
	}
	if !s.admitOrigin(w, r) {
		return false
	}
	if !isProbe(r.URL.Path) && s.accessOf(r) == noAccess {
		// The request needs the token but does not have it. Health probes are exempt from this
		// check, because they reveal no more than an open port does.
		s.fail(w, r, newRequestError(failedToken, errPredictToken))
		return false
	}
	return true
}

// isProbe reports whether a path is a liveness or readiness probe.
func isProbe(path string) bool { return path == "/v2/health/live" || path == "/v2/health/ready" }

// admitOrigin allows requests that do not come from a web page, and requests from pages with a
// configured origin.
func (s *Server) admitOrigin(w http.ResponseWriter, r *http.Request) bool {
	origins := r.Header["Origin"]
	if len(origins) == 0 {
		// The request has no Origin header, but it may still come from a web page. In that case the
		// browser's Sec-Fetch-Site header shows that another site sent it. Reject such requests,
		// except for GET and HEAD, which are harmless.
		if site := r.Header.Get("Sec-Fetch-Site"); (site == "cross-site" || site == "same-site") &&
			r.Method != http.MethodGet && r.Method != http.MethodHead {
			s.fail(w, r, newRequestError(failedOrigin,
				errors.New("requests from other websites are not allowed; add the site to origins in the "+
					"node's configuration")))
			return false
		}
		return true
	}
	h := w.Header()
	h.Add("Vary", "Origin")
	if len(origins) != 1 || !slices.Contains(s.origins, origins[0]) {
		s.fail(w, r, newRequestError(failedOrigin,
			fmt.Errorf("origin %.100q is not allowed; add it to origins in the node's configuration",
				strings.Join(origins, ", "))))
		return false
	}
	h.Set("Access-Control-Allow-Origin", origins[0])
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		h.Set("Access-Control-Expose-Headers", "Retry-After, "+binaryHeader)
		return true
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	// A configured origin may send any header. SDKs add their own, such as X-Stainless-OS.
	h["Access-Control-Allow-Headers"] = r.Header.Values("Access-Control-Request-Headers")
	h.Add("Vary", "Access-Control-Request-Headers")
	h.Set("Access-Control-Max-Age", "600")
	if r.Header.Get("Access-Control-Request-Private-Network") == "true" {
		// The browser requires this header when a public page calls a private network address.
		h.Set("Access-Control-Allow-Private-Network", "true")
	}
	w.WriteHeader(http.StatusNoContent)
	return false
}

// parseOrigins parses a comma-separated list of web origins. Each origin must be in the canonical
// form that browsers send.
func parseOrigins(text string) ([]string, error) {
	if text == "" {
		return nil, nil
	}
	origins := strings.Split(text, ",")
	for i, origin := range origins {
		origin = strings.TrimSpace(origin)
		u, err := url.Parse(origin)
		usual := map[string]string{"http": "80", "https": "443"}
		if err != nil || usual[u.Scheme] == "" || u.Hostname() == "" ||
			origin != u.Scheme+"://"+strings.ToLower(u.Host) ||
			u.Port() == usual[u.Scheme] || strings.HasSuffix(u.Host, ":") {
			return nil, fmt.Errorf("%.100q; expected a scheme and host in the form that browsers send, "+
				"such as https://shop.example", origin)
		}
		origins[i] = origin
	}
	return origins, nil
}

// IsLoopbackHost reports whether a Host header names this machine.
func IsLoopbackHost(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = host
	}
	if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		name = name[1 : len(name)-1]
	}
	ip := net.ParseIP(name)
	return strings.EqualFold(name, "localhost") || ip != nil && ip.IsLoopback()
}

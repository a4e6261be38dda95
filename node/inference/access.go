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

// Who may use the prediction server. On loopback every program on this machine may, but web pages
// in a browser may not: browsers send the page's origin, and the server answers only the configured
// ones. It checks the Host header, too, because an attacker's DNS may resolve a name to this
// machine. Callers need the token beyond loopback, and with Config.RequireToken on loopback, too.

// admit refuses requests from callers without access, and answers a browser's preflight request. It
// reports whether there is a request left to handle.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) bool {
	if !s.remote && !IsLoopbackHost(r.Host) {
		s.fail(w, r, newRequestError(failedHost,
			fmt.Errorf("host %q is refused; use localhost or a loopback address", r.Host)))
		return false
	}
	if !s.admitOrigin(w, r) {
		return false
	}
	if (s.remote || s.requireToken) && !isProbe(r.URL.Path) && !s.token.authorizes(r) {
		// a probe learns no more than a connection tells
		s.fail(w, r, newRequestError(failedToken, errToken))
		return false
	}
	return true
}

// isProbe reports whether a path is a health check of an orchestrator.
func isProbe(path string) bool { return path == "/v2/health/live" || path == "/v2/health/ready" }

// admitOrigin admits callers that are not web pages, and pages of configured origins.
func (s *Server) admitOrigin(w http.ResponseWriter, r *http.Request) bool {
	origins := r.Header["Origin"]
	if len(origins) == 0 {
		// Browsers that send no origin say whether the page belongs to another site. Reading does no
		// harm.
		if site := r.Header.Get("Sec-Fetch-Site"); (site == "cross-site" || site == "same-site") &&
			r.Method != http.MethodGet && r.Method != http.MethodHead {
			s.fail(w, r, newRequestError(failedOrigin,
				errors.New("web pages of other sites are not allowed; add them to origins in the node's configuration")))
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
		h.Set("Access-Control-Expose-Headers", binaryHeader)
		return true
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	h.Set("Access-Control-Allow-Headers",
		"Authorization, Content-Type, Content-Encoding, "+binaryHeader)
	h.Set("Access-Control-Max-Age", "600")
	if r.Header.Get("Access-Control-Request-Private-Network") == "true" {
		// the page is public and this machine is behind a router
		h.Set("Access-Control-Allow-Private-Network", "true")
	}
	w.WriteHeader(http.StatusNoContent)
	return false
}

// parseOrigins parses the origins of web pages, separated by commas. They must be written as
// browsers write them.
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
			return nil, fmt.Errorf("%.100q, want scheme and host as a browser writes them, such as https://shop.example", origin)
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

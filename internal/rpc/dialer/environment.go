package dialer

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpproxy"
)

// errMalformed does not include the value of HTTPS_PROXY, which may contain a password.
var errMalformed = errors.New("HTTPS_PROXY is not of the form http://USER:PASSWORD@HOST:PORT; " +
	`percent-encode user and password: %25 for %, %23 for #, %2F for /, %3F for ?, %5C for \`)

// CheckProxy returns an error if HTTPS_PROXY specifies a proxy that TCP cannot use.
func CheckProxy() error {
	_, err := parseProxy(httpproxy.FromEnvironment().HTTPSProxy)
	return err
}

// proxyFor returns the proxy for an address, or nil if the address is reached directly.
func proxyFor(address string) (*url.URL, error) {
	env := httpproxy.FromEnvironment()
	// Package httpproxy ignores or misparses a malformed proxy URL, so it is used only to evaluate
	// the NO_PROXY exceptions.
	exceptions := httpproxy.Config{HTTPSProxy: "http://proxy.invalid", NoProxy: env.NoProxy}
	used, err := exceptions.ProxyFunc()(&url.URL{Scheme: "https", Host: address})
	if used == nil {
		return nil, err
	}
	return parseProxy(env.HTTPSProxy)
}

// parseProxy parses the value of HTTPS_PROXY. It returns nil if the value is empty.
func parseProxy(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	// An @ after the host means that the password contains an unescaped character such as / or #,
	// which made the parser end the host too early.
	if err != nil || u.Hostname() == "" || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		return nil, errMalformed
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("HTTPS_PROXY has the scheme %s; expected http or https", u.Scheme)
	}
	return u, nil
}

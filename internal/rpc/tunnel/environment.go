package tunnel

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpproxy"
)

// errMalformed does not quote the variable, which may hold a password.
var errMalformed = errors.New("HTTPS_PROXY is not of the form http://USER:PASSWORD@HOST:PORT; " +
	`percent-encode user and password: %25 for %, %23 for #, %2F for /, %3F for ?, %5C for \`)

// Check returns an error if the environment names a proxy that Dial cannot use.
func Check() error {
	_, err := parseProxy(httpproxy.FromEnvironment().HTTPSProxy)
	return err
}

// proxyFor returns the proxy for an address, or nil if the address is reached directly.
func proxyFor(address string) (*url.URL, error) {
	env := httpproxy.FromEnvironment()
	// httpproxy ignores or misreads a malformed proxy, so it only decides about exceptions.
	exceptions := httpproxy.Config{HTTPSProxy: "http://proxy.invalid", NoProxy: env.NoProxy}
	used, err := exceptions.ProxyFunc()(&url.URL{Scheme: "https", Host: address})
	if used == nil {
		return nil, err
	}
	return parseProxy(env.HTTPSProxy)
}

// parseProxy reads the value of HTTPS_PROXY. It returns nil for an empty one.
func parseProxy(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	// An @ after the host means that a character of the password has ended the host early.
	if err != nil || u.Hostname() == "" || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		return nil, errMalformed
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("HTTPS_PROXY names a proxy of kind %s, want http or https", u.Scheme)
	}
	return u, nil
}

package upcmd

import (
	"fmt"
	"net"
	"os"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/platform/sockets"
	"choir.example/privacy/seal"
)

const (
	loopback = "127.0.0.1"
	anyPort  = loopback + ":0"
)

// listen opens a TCP listener on address. If the port is in use and the host is 127.0.0.1, it
// listens on a free port instead and sets `moved` to true. For other hosts a port in use is an
// error, because `choir up` assigns ports only on 127.0.0.1.
func listen(address string) (l net.Listener, moved bool, err error) {
	l, err = net.Listen("tcp", address)
	if host, _, _ := net.SplitHostPort(address); !sockets.IsInUse(err) || host != loopback {
		return l, false, err
	}
	l, err = net.Listen("tcp", anyPort)
	return l, true, err
}

// freeAddress returns a loopback address with a port that was free at the time of the call.
func freeAddress() (string, error) {
	l, err := net.Listen("tcp", anyPort)
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// isLoopback reports whether only this machine can reach an address.
func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// listenAddressFor returns the coordinator's listen setting for an advertised address. For a host
// name it selects all interfaces, because many machines resolve their own name to loopback.
func listenAddressFor(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if isLoopback(address) || net.ParseIP(host) != nil {
		return ""
	}
	return ":" + port
}

// setKeys sets top-level keys in the YAML file at path, and preserves all other lines. An empty
// value removes its key.
func setKeys(path string, values map[string]string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if text, err = yamlfile.SetKeys(text, values); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return seal.WriteFile(path, text)
}

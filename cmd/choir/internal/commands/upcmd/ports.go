package upcmd

import (
	"bytes"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/platform/sockets"
	"choir.example/privacy/seal"
)

const (
	loopback = "127.0.0.1"
	anyPort  = loopback + ":0"
)

// listen opens a port. If it is taken and on the address that choir up chooses its own ports on, it
// opens a free one instead.
func listen(address string) (l net.Listener, moved bool, err error) {
	l, err = net.Listen("tcp", address)
	if host, _, _ := net.SplitHostPort(address); !sockets.IsInUse(err) || host != loopback {
		return l, false, err
	}
	l, err = net.Listen("tcp", anyPort)
	return l, true, err
}

// freeAddress returns a port on loopback that was free a moment ago.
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

// listenFor returns the key listen for an address. A host name gets all interfaces, because many
// machines resolve their own name to loopback.
func listenFor(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if isLoopback(address) || net.ParseIP(host) != nil {
		return ""
	}
	return ":" + port
}

// setKeys gives top-level keys of a configuration new values, and keeps all other lines. An empty
// value removes its key.
func setKeys(path string, values map[string]string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		var line []byte
		if values[key] != "" {
			line = fmt.Appendf(nil, "%s: %q\n", key, values[key])
		}
		if old := regexp.MustCompile(`(?m)^` + key + ` *:.*\n?`); old.Match(text) {
			text = old.ReplaceAllLiteral(text, line)
		} else {
			text = slices.Concat(bytes.TrimRight(text, "\n"), []byte("\n"), line)
		}
	}
	return seal.WriteFile(path, text)
}

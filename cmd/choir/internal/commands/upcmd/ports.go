package upcmd

import (
	"crypto/rand"
	"fmt"
	"math/big"
	"net"
	"os"
	"strconv"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

const (
	loopback = "127.0.0.1"
	anyPort  = loopback + ":0"
)

// Automatic ports lie below the ephemeral ranges of all supported systems, so that no outgoing
// connection takes one while its server is stopped.
const firstPort, portCount = 12_000, 8_000

// automaticValue returns the YAML value for an address that choir chose. The comment repeats the
// port, so the address stops being automatic if the user edits either the port or the comment.
func automaticValue(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if host != loopback {
		return strconv.Quote(address)
	}
	return fmt.Sprintf("%q # automatic port %s; remove this comment to pin it", address, port)
}

// isAutomatic reports whether choir chose an address in the configuration file at path.
func isAutomatic(path, address string) bool {
	text, _ := os.ReadFile(path) // an unreadable file has no automatic address
	return strings.HasPrefix(address, loopback+":") &&
		strings.Contains(string(text), automaticValue(address))
}

// listen opens a TCP listener on an address from the configuration file at path. If the address is
// automatic and in use, it listens on a free port instead and sets `moved` to true.
func listen(path, address string) (l net.Listener, moved bool, err error) {
	if l, err = net.Listen("tcp", address); !sockets.IsInUse(err) {
		return l, false, err
	}
	if !isAutomatic(path, address) {
		return nil, false, usererr.WithHint(err,
			"stop the program that uses the port, or change the port in "+path)
	}
	l, err = listenOnFreePort()
	return l, true, err
}

// saveMovedAddress replaces an automatic address in the configuration file at path.
func saveMovedAddress(path, was, now string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return seal.WriteFile(path,
		[]byte(strings.ReplaceAll(string(text), automaticValue(was), automaticValue(now))))
}

func listenOnFreePort() (net.Listener, error) {
	for range 20 {
		offset, _ := rand.Int(rand.Reader, big.NewInt(portCount)) // rand.Reader cannot fail
		address := net.JoinHostPort(loopback, fmt.Sprint(firstPort+offset.Int64()))
		if l, err := net.Listen("tcp", address); err == nil {
			return l, nil
		}
	}
	return net.Listen("tcp", anyPort)
}

// freeAddress returns a loopback address with a port that was free at the time of the call.
func freeAddress() (string, error) {
	l, err := listenOnFreePort()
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

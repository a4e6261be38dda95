package client

import (
	"crypto/ed25519"
	"crypto/rand"
	"os/user"
	"strings"
	"time"

	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// CreateContext writes the context directory for a federation's first operator. If the operator
// argument is empty, the operator's name is derived from the current user's name.
func CreateContext(dir, operator, cluster, address string, root *seal.Root, at time.Time) error {
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		return err
	}
	chain, err := root.Certify(seal.RoleOperator, operatorName(operator),
		key.Public().(ed25519.PublicKey), at, PersonCertLifetime)
	if err != nil {
		return err
	}
	if err := osfile.MkdirAll(dir); err != nil {
		return err
	}
	if err := SaveCredential(dir, seal.RoleOperator,
		&seal.Credential{Chain: chain, Key: key}); err != nil {
		return err
	}
	return Save(dir, ContextFile{Cluster: cluster, Root: root.Fingerprint(),
		Addresses: []string{address}}, seal.LineageFrom(root.Certificate()))
}

// operatorName returns its argument if that is not empty. Otherwise it returns the current user's
// name, without the characters that certificates do not allow.
func operatorName(given string) string {
	if given != "" {
		return given
	}
	if u, err := user.Current(); err == nil {
		name := strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
				return r
			}
			return -1
		}, u.Username)
		if name != "" {
			return name
		}
	}
	return "operator"
}

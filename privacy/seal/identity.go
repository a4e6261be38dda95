// Package seal implements the cryptography of a federation: identities and certificates, enrolment
// tokens, mutual TLS, signed and encrypted updates, and keys for data at rest. In its API, "seal"
// means to encrypt and "open" means to decrypt.
//
// A federation has one root key. The root certifies coordinators and people directly. Each
// coordinator has an issuing key, which a critical certificate extension restricts to certifying
// nodes. Each certificate names its holder's role. All signing keys are Ed25519, and all
// connections use TLS 1.3.
//
//	root, err := seal.NewRoot("shop", now, rand.Reader)
//	chain, err := root.Certify(seal.RoleOperator, "ada", key, now, year)
//	id, err := seal.VerifyChain(chain, root.Certificate(), now)
//
// The package does not protect against an attacker who has the root key, or who steals a machine on
// which the data key is unlocked by a local file.
package seal

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Role is the role that a certificate gives its holder.
type Role string

// The roles in a federation. RoleNone is the role of a caller without a certificate.
const (
	RoleNone        Role = ""
	RoleCoordinator Role = "coordinator"
	RoleNode        Role = "node"
	RoleOperator    Role = "operator"
	RoleOfficer     Role = "officer"
	RoleAuditor     Role = "auditor"
	// RoleEnroller is for an app's server. It can create device tokens and nothing else.
	RoleEnroller Role = "enroller"
)

// Roles lists all roles, RoleNone first.
func Roles() []Role {
	return []Role{RoleNone, RoleCoordinator, RoleNode, RoleOperator, RoleOfficer, RoleAuditor,
		RoleEnroller}
}

// Errors that callers can test for with errors.Is.
var (
	ErrExpired   = errors.New("expired or not yet valid")
	ErrForeign   = errors.New("certificate does not belong to this federation")
	ErrRole      = errors.New("certificate does not grant this role")
	ErrRevoked   = errors.New("identity is not enrolled or was revoked")
	ErrSignature = errors.New("signature is invalid")
)

// Identity describes the holder of a verified certificate.
type Identity struct {
	Cluster     string
	Role        Role
	Name        string
	Key         ed25519.PublicKey
	Certificate *x509.Certificate
	// Root is the fingerprint of the root certificate to which this identity's certificate chain
	// leads.
	Root string
}

// Fingerprint returns the SHA-256 of a DER certificate in hexadecimal, for people to compare.
func Fingerprint(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

// NewKey generates an Ed25519 private key.
func NewKey(rand io.Reader) (ed25519.PrivateKey, error) {
	_, key, err := ed25519.GenerateKey(rand)
	if err != nil {
		return nil, fmt.Errorf("generate key: %w", err)
	}
	return key, nil
}

// clusterPattern and namePattern match the federation names and holder names that certificates may
// contain. Such names are safe to use in URIs, file names and logs.
var (
	clusterPattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$`)
	namePattern    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
)

// maxName is the maximum length in bytes of the name of a federation or an identity.
const maxName = 63

// identityURI returns the URI by which a certificate identifies its holder:
// choir://cluster/role/name.
func identityURI(cluster string, role Role, name string) *url.URL {
	return &url.URL{Scheme: "choir", Host: cluster, Path: "/" + string(role) + "/" + name}
}

// CheckName returns an error if name is not valid in a certificate with the given role.
func CheckName(role Role, name string) error { return checkNames("any", role, name) }

// checkNames returns an error if a certificate cannot contain the given federation name, role or
// holder name. RoleNone is not a valid role.
func checkNames(cluster string, role Role, name string) error {
	switch {
	case len(cluster) > maxName || !clusterPattern.MatchString(cluster):
		return fmt.Errorf("invalid federation name %q; expected at most %d characters from a-z, 0-9, - "+
			"and ., like a host name",
			cluster, maxName)
	case role == RoleNone || !slices.Contains(Roles(), role):
		return fmt.Errorf("invalid role %q; expected coordinator, node, operator, officer, auditor "+
			"or enroller", role)
	case len(name) > maxName || !namePattern.MatchString(name):
		return fmt.Errorf("invalid name %q; expected at most %d characters from A-Z, a-z, 0-9, ., _ "+
			"and -, starting with a letter or digit", name, maxName)
	}
	return nil
}

// identity extracts the role and name of the holder from a leaf certificate's URI. The URI must
// have exactly the form choir://cluster/role/name that identityURI returns.
func identity(leaf *x509.Certificate, cluster string) (Identity, error) {
	key, ok := leaf.PublicKey.(ed25519.PublicKey)
	if !ok || leaf.IsCA || len(leaf.URIs) != 1 || leaf.URIs[0].Scheme != "choir" {
		return Identity{}, fmt.Errorf("%s is not an identity certificate: %w",
			leaf.Subject.CommonName, ErrRole)
	}
	uri := leaf.URIs[0]
	if uri.Host != cluster {
		return Identity{},
			fmt.Errorf("%s belongs to federation %s: %w", leaf.Subject.CommonName, uri.Host, ErrForeign)
	}
	role, name, _ := strings.Cut(strings.TrimPrefix(uri.Path, "/"), "/")
	if err := checkNames(cluster, Role(role), name); err != nil {
		return Identity{}, fmt.Errorf("%w: %v", ErrRole, err)
	}
	if uri.String() != identityURI(cluster, Role(role), name).String() {
		return Identity{}, fmt.Errorf("identity %q is not in canonical form: %w", uri, ErrRole)
	}
	return Identity{Cluster: cluster, Role: Role(role), Name: name, Key: key, Certificate: leaf}, nil
}

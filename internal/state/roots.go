package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// EarlierRoot is a former root certificate of the federation, which was replaced when the root key
// was rotated.
type EarlierRoot struct {
	Root []byte // certificate, DER
	// `Cross` is a cross certificate: it certifies the next root key, and is signed with this
	// root's key. With it, a machine that trusts only this root can verify the next root.
	Cross []byte
	// Retired is true if the certificates that this root issued to people and nodes are no longer
	// valid.
	Retired bool `json:",omitempty"`
}

// Officer describes an officer's key.
type Officer struct {
	// Name is the officer's name. It is empty for keys that were registered when the federation was
	// created.
	Name     string `json:",omitempty"`
	Replaced bool   `json:",omitempty"` // true if the key was replaced and is no longer valid
}

// FoundingRoot returns the federation's initial root certificate.
func (s *State) FoundingRoot() []byte {
	if len(s.Roots) > 0 {
		return s.Roots[0].Root
	}
	return s.Root
}

// Crosses returns the cross certificates, newest first. In a cross certificate, a former root key
// certifies its successor. These certificates are appended to each certificate chain, so that a
// machine that trusts only a former root can still verify the chain.
func (s *State) Crosses() (out [][]byte) {
	for _, r := range slices.Backward(s.Roots) {
		out = append(out, r.Cross)
	}
	return out
}

// Shown returns the certificate chain that a coordinator presents to others. If the root key has
// been rotated, the chain includes the certificates from [State.Crosses].
func (s *State) Shown(c Coordinator) [][]byte {
	if len(s.Roots) == 0 {
		return c.Chain
	}
	return append(slices.Clone(c.Chain), s.Crosses()...)
}

// Retired reports whether a fingerprint belongs to a former root certificate that is no longer
// trusted for the certificates of people and nodes.
func (s *State) Retired(fingerprint string) bool {
	return slices.ContainsFunc(s.Roots,
		func(r EarlierRoot) bool { return r.Retired && seal.Fingerprint(r.Root) == fingerprint })
}

// CountsOfficer reports whether a key belongs to an officer and has not been replaced. key is the
// SHA-256 digest of the public key.
func (s *State) CountsOfficer(key []byte) bool {
	o, ok := s.Officers[hex.EncodeToString(key)]
	return ok && !o.Replaced
}

// OfficerKeys returns the sorted SHA-256 digests of the officers' public keys, excluding replaced
// keys.
func (s *State) OfficerKeys() (out [][]byte) {
	for _, print := range slices.Sorted(maps.Keys(s.Officers)) {
		if key, err := hex.DecodeString(print); err == nil && !s.Officers[print].Replaced {
			out = append(out, key)
		}
	}
	return out
}

// pinOfficers registers the initial privacy officers when the federation is created. It adds the
// digests of their keys to the state and to the first audit record.
func (t *transition) pinOfficers(keys [][]byte, record *audit.Genesis) error {
	for i, key := range keys {
		d, err := digest("officer's key", key)
		if err != nil {
			return err
		}
		if i > 0 && bytes.Compare(keys[i-1], key) >= 0 {
			return fmt.Errorf("%w: the officers' keys must be sorted and unique", ErrFormat)
		}
		t.Officers = put(t.Officers, d.String(), Officer{})
		record.Officers = append(record.Officers, d)
	}
	return nil
}

// rotateRoot replaces the federation's root certificate. Both the old and the new root key must
// have signed the change. The signatures are checked again whenever the audit log is verified.
func (t *transition) rotateRoot(c *choirv1.RotateRoot) error {
	if bytes.Equal(c.Root, t.Root) && len(t.Roots) > 0 &&
		bytes.Equal(t.Roots[len(t.Roots)-1].Cross, c.Cross) {
		return nil // this rotation has already been applied
	}
	old, err := digest("old", c.Old)
	if err := cmp.Or(err, checkTime(c.TimeMs)); err != nil {
		return err
	}
	if present := sha256.Sum256(t.Root); old != present {
		return fmt.Errorf("rotate root: %w: the current root is %x, not %v", ErrState, present, old)
	}
	present, err := x509.ParseCertificate(t.Root)
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	record := &audit.RootRotated{Old: old, Root: c.Root, Cross: c.Cross, Retired: c.Retire,
		TimeMS: c.TimeMs}
	for _, e := range c.Coordinators {
		record.Coordinators = append(record.Coordinators, certifiedOf(e))
	}
	keys, err := t.coordinatorKeys()
	if err != nil {
		return err
	}
	if _, err := audit.CheckRotation(present, record, keys); err != nil {
		return fmt.Errorf("rotate root: %w", err)
	}
	t.Roots = append(slices.Clone(t.Roots),
		EarlierRoot{Root: t.Root, Cross: c.Cross, Retired: c.Retire})
	t.Root, t.Voters = c.Root, t.index
	t.Coordinators = slices.Clone(t.Coordinators)
	// CheckRotation has verified that the command lists the same coordinators as the state, so
	// their indexes match.
	for i, e := range c.Coordinators {
		t.Coordinators[i].Chain, t.Coordinators[i].Issuer = e.Chain, e.Issuer
	}
	// Tokens contain the old key's fingerprint. A machine that joined with one would therefore still
	// trust anybody who has the old key.
	if c.Retire {
		t.revokeUnusedTokens()
	}
	t.record(record)
	return nil
}

func certifiedOf(e *choirv1.CertifiedCoordinator) audit.Certified {
	return audit.Certified{Name: e.GetName(), Chain: e.GetChain(), Issuer: e.GetIssuer()}
}

// coordinatorKeys returns the coordinators' keys from their certificates.
func (t *transition) coordinatorKeys() (map[string]audit.Keys, error) {
	out := map[string]audit.Keys{}
	for _, v := range t.Coordinators {
		keys, err := audit.Issued(v.Chain, v.Issuer)
		if err != nil {
			return nil, fmt.Errorf("certificates of coordinator %s: %w", v.Name, err)
		}
		out[v.Name] = keys
	}
	return out, nil
}

// renewCoordinator replaces a coordinator's certificates with new ones issued by the current root,
// and revokes the old ones.
func (t *transition) renewCoordinator(c *choirv1.RenewCoordinator) error {
	e := certifiedOf(c.Coordinator)
	i := slices.IndexFunc(t.Coordinators, func(v Coordinator) bool { return v.Name == e.Name })
	if i < 0 {
		return fmt.Errorf("coordinator %q is not a voter", e.Name)
	}
	was := t.Coordinators[i]
	if slices.EqualFunc(was.Chain, e.Chain, bytes.Equal) && bytes.Equal(was.Issuer, e.Issuer) {
		return nil // the coordinator already has these certificates
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	root, err := x509.ParseCertificate(t.Root)
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	keys, err := audit.Issued(was.Chain, was.Issuer)
	if err == nil {
		err = audit.CheckRenewal(root, e, keys, time.UnixMilli(c.TimeMs))
	}
	if err == nil && (t.Revoked[seal.Fingerprint(e.Chain[0])] ||
		t.Revoked[seal.Fingerprint(e.Issuer)]) {
		err = fmt.Errorf("new certificate: %w", seal.ErrRevoked)
	}
	if err != nil {
		return fmt.Errorf("renew coordinator %s: %w", e.Name, err)
	}
	if !bytes.Equal(was.Chain[0], e.Chain[0]) {
		t.Revoked = put(t.Revoked, seal.Fingerprint(was.Chain[0]), true)
	}
	if len(was.Issuer) > 0 && !bytes.Equal(was.Issuer, e.Issuer) {
		t.Revoked = put(t.Revoked, seal.Fingerprint(was.Issuer), true)
	}
	t.Coordinators = slices.Clone(t.Coordinators)
	t.Coordinators[i].Chain, t.Coordinators[i].Issuer = e.Chain, e.Issuer
	t.Voters = t.index
	t.record(&audit.CoordinatorRenewed{Certified: e, TimeMS: c.TimeMs})
	return nil
}

// admitOfficer registers the key of a new privacy officer. The command must be signed with the
// federation's root key.
func (t *transition) admitOfficer(c *choirv1.AdmitOfficer) error {
	key, err := digest("officer's key", c.Key)
	if err != nil {
		return err
	}
	replaces, err := optionalDigest("replaced officer's key", c.Replaces)
	if err != nil {
		return err
	}
	record := &audit.OfficerAdmitted{Key: key, Replaces: replaces, Name: c.Name,
		Signature: c.Signature}
	if o, ok := t.Officers[key.String()]; ok && !o.Replaced &&
		(replaces.IsZero() || t.Officers[replaces.String()].Replaced) {
		return nil // this officer's key is already registered
	}
	root, err := x509.ParseCertificate(t.Root)
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	known := map[[32]byte]bool{}
	for print, o := range t.Officers {
		if b, err := hex.DecodeString(print); err == nil && len(b) == sha256.Size {
			known[[32]byte(b)] = !o.Replaced
		}
	}
	if err := audit.CheckOfficer(root, record, known); err != nil {
		return fmt.Errorf("admit officer %s: %w", c.Name, err)
	}
	if !replaces.IsZero() {
		o := t.Officers[replaces.String()]
		o.Replaced = true
		t.Officers = put(t.Officers, replaces.String(), o)
	}
	t.Officers = put(t.Officers, key.String(), Officer{Name: c.Name})
	t.record(record)
	return nil
}

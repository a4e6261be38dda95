package state

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// requestJoin stores a machine's request to become a coordinator. The same machine may repeat the
// request, and correct its address until it is approved.
func (t *transition) requestJoin(c *choirv1.RequestJoin) error {
	if err := cmp.Or(
		CheckName("coordinator", c.Name), checkText("address", c.Address, maxText), checkTime(c.TimeMs),
		checkKey("public key", c.PublicKey), checkKey("issuer key", c.IssuerKey),
	); err != nil {
		return err
	}
	if bytes.Equal(c.PublicKey, c.IssuerKey) {
		return fmt.Errorf("%w: coordinator %s must use different keys for its identity and its issuing "+
			"certificate", ErrFormat, c.Name)
	}
	fresh, err := t.useToken(tokenUse{c.TokenId, c.SecretHash, roleCoordinator, c.Name, c.PublicKey,
		c.TimeMs})
	if err != nil {
		return err
	}
	if t.correctsAddress(c) {
		t.Joins = without(t.Joins, c.Name)
	} else if !fresh {
		return t.repeatJoin(c)
	}
	if err := t.checkUnused(c.Name, c.Address); err != nil {
		return err
	}
	t.Joins = put(t.Joins, c.Name, Join{Token: c.TokenId, Address: c.Address, Key: c.PublicKey,
		IssuerKey: c.IssuerKey, Time: c.TimeMs})
	t.record(&audit.JoinRequested{
		Token: c.TokenId, Name: c.Name, Address: c.Address, Key: c.PublicKey, IssuerKey: c.IssuerKey,
		TimeMS: c.TimeMs,
	})
	return nil
}

// correctsAddress reports whether a join request differs from a pending one only in its address.
// The caller must have checked the token, which binds the name and the key.
func (t *transition) correctsAddress(c *choirv1.RequestJoin) bool {
	j, ok := t.Joins[c.Name]
	return protocol.JoinAddresses.In(t.Speaks()) && ok && j.Token == c.TokenId &&
		bytes.Equal(j.IssuerKey, c.IssuerKey) && j.Address != c.Address
}

// repeatJoin handles a repeated join request. It rejects the request if the coordinator has since
// been removed.
func (t *transition) repeatJoin(c *choirv1.RequestJoin) error {
	if j, ok := t.Joins[c.Name]; ok && j.Token == c.TokenId {
		if j.Address != c.Address || !bytes.Equal(j.IssuerKey, c.IssuerKey) {
			return fmt.Errorf("%w: coordinator %s already requested to join with a different address or "+
				"issuer key",
				ErrToken, c.Name)
		}
		return nil
	}
	if v, ok := t.Coordinator(c.Name); ok && v.hasKey(c.PublicKey) {
		return nil
	}
	return fmt.Errorf("%w: coordinator %s has since been removed", ErrToken, c.Name)
}

// hasKey reports whether the coordinator's certificate has the given public key.
func (c Coordinator) hasKey(key []byte) bool {
	leaf, err := x509.ParseCertificate(c.Chain[0])
	if err != nil {
		return false
	}
	own, ok := leaf.PublicKey.(ed25519.PublicKey)
	return ok && bytes.Equal(own, key)
}

// checkUnused returns an error if a coordinator already has the name or address, or a pending join
// request has the name.
func (t *transition) checkUnused(name, address string) error {
	for _, v := range t.Coordinators {
		if v.Name == name || v.Address == address {
			return fmt.Errorf("coordinator %s at %s %w", v.Name, v.Address, ErrExists)
		}
	}
	if _, ok := t.Joins[name]; ok {
		return fmt.Errorf("a join request from coordinator %s with another token %w", name, ErrExists)
	}
	return nil
}

// approveCoordinator accepts a machine's join request and makes it a voting member of the Raft
// cluster. The federation's root key must have certified both the machine's identity key and its
// key for issuing certificates.
func (t *transition) approveCoordinator(c *choirv1.ApproveCoordinator) error {
	if v, ok := t.Coordinator(c.Name); ok {
		if slices.EqualFunc(v.Chain, c.Chain, bytes.Equal) && bytes.Equal(v.Issuer, c.Issuer) {
			return nil // already approved with the same certificates
		}
		return fmt.Errorf("coordinator %s %w", c.Name, ErrExists)
	}
	j, ok := t.Joins[c.Name]
	if !ok {
		return fmt.Errorf("coordinator %q has not requested to join", c.Name)
	}
	if c.Address != "" && c.Address != j.Address {
		return fmt.Errorf("coordinator %s changed its address to %s during the approval; "+
			"approve it again", c.Name, j.Address)
	}
	if err := checkTime(c.TimeMs); err != nil {
		return err
	}
	if err := t.checkCertificates(c, j); err != nil {
		return fmt.Errorf("approve coordinator %s: %w", c.Name, err)
	}
	t.Joins = without(t.Joins, c.Name)
	if err := t.checkUnused(c.Name, j.Address); err != nil {
		return err
	}
	t.Coordinators = append(slices.Clone(t.Coordinators),
		Coordinator{Name: c.Name, Address: j.Address, Chain: c.Chain, Issuer: c.Issuer})
	slices.SortStableFunc(t.Coordinators,
		func(a, b Coordinator) int { return cmp.Compare(a.Name, b.Name) })
	t.Voters = t.index
	t.record(&audit.CoordinatorApproved{
		Coordinator: audit.Coordinator{Name: c.Name, Address: j.Address, Chain: c.Chain},
		Issuer:      c.Issuer, TimeMS: c.TimeMs,
	})
	return nil
}

// checkCertificates verifies the certificates of a joining coordinator. The federation's root key
// must have issued them for the name and both keys in the join request. They must be valid at the
// time of the command. Verifying the audit log later repeats this check.
func (t *transition) checkCertificates(c *choirv1.ApproveCoordinator, j Join) error {
	root, err := x509.ParseCertificate(t.Root)
	if err != nil {
		return fmt.Errorf("root certificate: %w", err)
	}
	if err := audit.CheckApproval(root, c.Name, j.Key, j.IssuerKey, c.Chain, c.Issuer,
		time.UnixMilli(c.TimeMs)); err != nil {
		return err
	}
	if t.Revoked[seal.Fingerprint(c.Chain[0])] || t.Revoked[seal.Fingerprint(c.Issuer)] {
		return fmt.Errorf("coordinator certificate: %w", seal.ErrRevoked)
	}
	return nil
}

// removeCoordinator removes a coordinator from the Raft cluster, drops its epoch keys and revokes
// its certificates. The last coordinator cannot be removed. This function does not check that
// enough other coordinators are running; the leader must do that beforehand.
func (t *transition) removeCoordinator(c *choirv1.RemoveCoordinator) error {
	i := slices.IndexFunc(t.Coordinators, func(v Coordinator) bool { return v.Name == c.Name })
	switch {
	case i < 0:
		return fmt.Errorf("coordinator %q is not a voter", c.Name)
	case len(t.Coordinators) == 1:
		return errors.New("the last coordinator cannot be removed")
	case len(c.Resignation) > 0 && !t.PresentRoster().Resigned(c.Name, c.Resignation):
		return fmt.Errorf("%w: the coordinators have changed since %s was asked to leave; try again",
			ErrState, c.Name)
	}
	if err := t.CheckRemoval(c.Name); err != nil {
		return err
	}
	gone := t.Coordinators[i]
	t.Coordinators = slices.Delete(slices.Clone(t.Coordinators), i, i+1)
	t.Voters = t.index
	t.dropEpochsOf(c.Name)
	t.revokeCertificates(gone)
	t.record(&audit.CoordinatorRemoved{Name: c.Name})
	return nil
}

// moveCoordinator changes the address of a federation's only coordinator. Its keys and certificates
// stay the same, so nodes can verify the new roster like any other. With several coordinators, the
// command is rejected, because the other coordinators could not reach the moved one to agree on the
// change.
func (t *transition) moveCoordinator(c *choirv1.MoveCoordinator) error {
	if err := cmp.Or(checkText("address", c.Address, maxText), checkTime(c.TimeMs)); err != nil {
		return err
	}
	if len(t.Coordinators) != 1 || t.Coordinators[0].Name != c.Name {
		return fmt.Errorf("move coordinator %q: %w: a coordinator can move only if it is the "+
			"federation's only one", c.Name, ErrState)
	}
	moved := t.Coordinators[0]
	if moved.Address == c.Address {
		return nil // the coordinator already has this address
	}
	moved.Address = c.Address
	t.Coordinators, t.Voters = []Coordinator{moved}, t.index
	t.record(&audit.CoordinatorMoved{Name: c.Name, Address: c.Address, TimeMS: c.TimeMs})
	return nil
}

package state

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Token roles. They have the same names as the roles in certificates.
const (
	roleNode        = string(seal.RoleNode)
	roleCoordinator = string(seal.RoleCoordinator)
)

// MaxUses is the maximum number of nodes that one token admits.
const MaxUses = 100_000

// Maximum lengths of texts stored in the state. maxRecipient limits a coordinator's encoded public
// encryption key. A hybrid ML-KEM-768 key has about 2,000 characters.
const (
	maxText      = 255
	maxRecipient = 4096
)

// CheckName returns an error if a name is not safe to use in file names and URLs. `kind` says what
// is being named, such as "job", and is the first word of the error message.
func CheckName(kind, name string) error {
	if err := Fit(name); err != nil {
		return fmt.Errorf("%s name %w", kind, err)
	}
	return nil
}

// Fit is like [CheckName], but its error has no prefix such as "job name".
func Fit(name string) error { return setting.CheckName(name) }

// genesis applies the first command in the log, which creates the federation. It returns an error
// if the federation already exists.
func (t *transition) genesis(c *choirv1.Genesis) error {
	if t.Cluster != "" {
		return fmt.Errorf("federation %s %w", t.Cluster, ErrExists)
	}
	if err := cmp.Or(CheckName("federation", c.Cluster), checkTime(c.TimeMs)); err != nil {
		return err
	}
	if len(c.Root) == 0 || len(c.Coordinators) == 0 {
		return fmt.Errorf("%w: genesis requires a root certificate and at least one coordinator",
			ErrFormat)
	}
	t.Cluster, t.Root = c.Cluster, c.Root
	record := &audit.Genesis{Cluster: c.Cluster, Root: c.Root, TimeMS: c.TimeMs}
	for _, e := range c.Coordinators {
		if err := cmp.Or(CheckName("coordinator", e.Name),
			checkText("address", e.Address, maxText)); err != nil {
			return err
		}
		if len(e.Chain) == 0 ||
			slices.ContainsFunc(e.Chain, func(b []byte) bool { return len(b) == 0 }) {
			return fmt.Errorf("%w: coordinator %s has a missing or empty certificate", ErrFormat, e.Name)
		}
		t.Coordinators = append(t.Coordinators,
			Coordinator{Name: e.Name, Address: e.Address, Chain: e.Chain})
	}
	if err := t.pinOfficers(c.Officers, record); err != nil {
		return err
	}
	slices.SortStableFunc(t.Coordinators,
		func(a, b Coordinator) int { return cmp.Compare(a.Name, b.Name) })
	for i, e := range t.Coordinators {
		if i > 0 && t.Coordinators[i-1].Name == e.Name {
			return fmt.Errorf("coordinator %s is listed twice", e.Name)
		}
		record.Coordinators = append(record.Coordinators,
			audit.Coordinator{Name: e.Name, Address: e.Address, Chain: e.Chain})
	}
	t.record(record)
	return nil
}

// announceEpoch stores a coordinator's new epoch key. It does not need to verify the key's
// signature. The gRPC service has already authenticated the coordinator that sent the key, and
// every node verifies the signature before using the key.
func (t *transition) announceEpoch(c *choirv1.AnnounceEpoch) error {
	k := c.GetKey()
	i := slices.IndexFunc(t.Coordinators,
		func(e Coordinator) bool { return e.Name == k.GetCoordinator() })
	if i < 0 {
		return fmt.Errorf("coordinator %q is not a voter", k.GetCoordinator())
	}
	if err := checkText("recipient", k.Recipient, maxRecipient); err != nil {
		return err
	}
	if len(k.Signature) > maxText || len(k.Chain) > 0 {
		return fmt.Errorf("%w: the epoch key of %s has a %d-byte signature and %d certificates; either "+
			"the signature is too long, or there are certificates, which are not allowed",
			ErrFormat, k.Coordinator, len(k.Signature), len(k.Chain))
	}
	old := t.Coordinators[i].Epoch
	if k.Epoch == old.Epoch && k.Recipient == old.Recipient &&
		bytes.Equal(k.Signature, old.Signature) {
		return nil // the same epoch key is already stored
	}
	if k.Epoch <= old.Epoch {
		return fmt.Errorf("epoch %d of %s is not later than its current epoch %d",
			k.Epoch, k.Coordinator, old.Epoch)
	}
	t.Coordinators = slices.Clone(t.Coordinators)
	e := &t.Coordinators[i]
	if old.Epoch > 0 {
		e.Epochs = append(slices.Clone(e.Epochs), old)
	}
	e.Epoch = EpochKey{Epoch: k.Epoch, Recipient: k.Recipient, Signature: k.Signature}
	t.forgetEpochs()
	t.record(&audit.EpochAnnounced{Coordinator: k.Coordinator, Epoch: k.Epoch, Recipient: k.Recipient,
		Signature: k.Signature})
	return nil
}

// enrol adds a node to the federation and binds the enrolment token to the node's key. The node may
// repeat its request until the token expires. Reusing a single-use token with another key is
// recorded as an incident.
//
// If a node's certificate is too old to renew, the node can enrol again with its old key and a new
// token.
func (t *transition) enrol(c *choirv1.Enrol) error {
	if err := cmp.Or(CheckName("node", c.Name), checkTime(c.TimeMs)); err != nil {
		return err
	}
	if err := checkKey("public key", c.PublicKey); err != nil {
		return err
	}
	role := roleNode
	if c.Name == device.Name(c.PublicKey) {
		role = device.Role
	} else if device.IsName(c.Name) {
		return fmt.Errorf("the name %s is reserved for a device; choose another name", c.Name)
	}
	fresh, err := t.useToken(tokenUse{c.TokenId, c.SecretHash, role, c.Name, c.PublicKey,
		c.TimeMs})
	if err != nil {
		return err
	}
	if !fresh {
		if t.Member(c.Name).Revoked {
			return fmt.Errorf("%w: node %s was revoked", ErrToken, c.Name)
		}
		return nil // the node has already enrolled with this token
	}
	if t.Member(device.Name(c.PublicKey)).Revoked {
		return fmt.Errorf("%w: the device's key was revoked", ErrToken)
	}
	old := t.Member(c.Name)
	again := old.Key != nil
	if again && (old.Revoked || !bytes.Equal(old.Key, c.PublicKey)) {
		return fmt.Errorf("node %s %w and was enrolled with another token", c.Name, ErrExists)
	}
	for _, n := range t.Nodes {
		if n.Revoked && bytes.Equal(n.Key, c.PublicKey) {
			return fmt.Errorf("%w: the node's key was revoked", ErrToken)
		}
	}
	token, _ := t.Token(c.TokenId)
	// If the node is enrolling again, its other fields stay unchanged. In particular, it does not
	// get back the budget that it has spent.
	old.Key, old.Token, old.Labels = c.PublicKey, c.TokenId, token.Labels
	if role == device.Role {
		old.Renewed = c.TimeMs
		t.Devices = t.Devices.With(c.Name, old)
	} else {
		t.Nodes = put(t.Nodes, c.Name, old)
	}
	if !again && role == roleNode {
		t.Roster++
	}
	t.record(&audit.Enrolled{Node: c.Name, Key: c.PublicKey, Token: c.TokenId})
	return nil
}

// checkKey rejects a key that does not have the size of an Ed25519 public key.
func checkKey(field string, key []byte) error {
	if len(key) != ed25519.PublicKeySize {
		return fmt.Errorf("%w: %s has %d bytes; expected %d",
			ErrFormat, field, len(key), ed25519.PublicKeySize)
	}
	return nil
}

// revokeNode ends a node's membership. The node is never invited again, but it stays in the state,
// so that its name cannot be reused.
func (t *transition) revokeNode(c *choirv1.RevokeNode) error {
	n := t.Member(c.Name)
	switch {
	case n.Key == nil:
		return fmt.Errorf("node %q does not exist", c.Name)
	case n.Revoked:
		return nil
	}
	t.putRevoked(c.Name, n)
	t.record(&audit.NodeRevoked{Node: c.Name})
	return nil
}

// revokePerson revokes a person's certificate. Only the fingerprint is required, because the state
// does not store people's certificates: each person presents their own when they connect.
func (t *transition) revokePerson(c *choirv1.RevokePerson) error {
	fingerprint, err := digest("fingerprint", c.Fingerprint)
	if err != nil {
		return err
	}
	if t.Revoked[fingerprint.String()] {
		return nil
	}
	for _, v := range t.Coordinators {
		if seal.Fingerprint(v.Chain[0]) == fingerprint.String() {
			return fmt.Errorf("the certificate belongs to coordinator %s; remove the coordinator instead "+
				"of revoking its certificate", v.Name)
		}
	}
	t.Revoked = put(t.Revoked, fingerprint.String(), true)
	t.record(&audit.PersonRevoked{Fingerprint: fingerprint})
	t.recordRevokedHolder(fingerprint, c.Certificate)
	return nil
}

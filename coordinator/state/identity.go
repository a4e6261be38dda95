package state

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/setting"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Roles of tokens, with the names that certificates use.
const (
	roleNode        = string(seal.RoleNode)
	roleCoordinator = string(seal.RoleCoordinator)
)

// MaxUses is the maximum number of nodes that one token admits.
const MaxUses = 100_000

// Maximum lengths of stored texts. A hybrid ML-KEM-768 recipient has about 2,000 characters.
const (
	maxText      = 255
	maxRecipient = 4096
)

// CheckName refuses a name that is not safe in file names and URLs. The error starts with the kind.
func CheckName(kind, name string) error {
	if err := Fit(name); err != nil {
		return fmt.Errorf("%s name %w", kind, err)
	}
	return nil
}

// Fit is CheckName without the kind in the error.
func Fit(name string) error { return setting.CheckName(name) }

// genesis founds the federation. It can happen only once.
func (t *transition) genesis(c *choirv1.Genesis) error {
	if t.Cluster != "" {
		return fmt.Errorf("federation %s %w", t.Cluster, ErrExists)
	}
	if err := cmp.Or(CheckName("federation", c.Cluster), checkTime(c.TimeMs)); err != nil {
		return err
	}
	if len(c.Root) == 0 || len(c.Coordinators) == 0 {
		return fmt.Errorf("%w: genesis without root or coordinators", ErrFormat)
	}
	t.Cluster, t.Root = c.Cluster, c.Root
	record := &audit.Genesis{Cluster: c.Cluster, Root: c.Root, TimeMS: c.TimeMs}
	for _, e := range c.Coordinators {
		if err := cmp.Or(CheckName("coordinator", e.Name),
			checkText("address", e.Address, maxText)); err != nil {
			return err
		}
		if len(e.Chain) == 0 || slices.ContainsFunc(e.Chain, func(b []byte) bool { return len(b) == 0 }) {
			return fmt.Errorf("%w: coordinator %s without certificates", ErrFormat, e.Name)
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
			return fmt.Errorf("coordinator %s is named twice", e.Name)
		}
		record.Coordinators = append(record.Coordinators,
			audit.Coordinator{Name: e.Name, Address: e.Address, Chain: e.Chain})
	}
	t.record(record)
	return nil
}

// announceEpoch replaces the public half of a coordinator's epoch key. The gRPC service has checked
// who proposed it. Every node that uses the key checks its signature.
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
		return fmt.Errorf("%w: epoch key of %s with a signature of %d bytes and %d certificates",
			ErrFormat, k.Coordinator, len(k.Signature), len(k.Chain))
	}
	old := t.Coordinators[i].Epoch
	if k.Epoch == old.Epoch && k.Recipient == old.Recipient &&
		bytes.Equal(k.Signature, old.Signature) {
		return nil // announced before
	}
	if k.Epoch <= old.Epoch {
		return fmt.Errorf("epoch %d of %s does not follow %d", k.Epoch, k.Coordinator, old.Epoch)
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

// createToken adds a token. The state has only a hash of its secret.
func (t *transition) createToken(c *choirv1.CreateToken) error {
	if err := CheckName("token", c.Id); err != nil {
		return err
	}
	hash, err := digest("secret_hash", c.SecretHash)
	if err := cmp.Or(err, checkTime(c.ExpiresMs)); err != nil {
		return err
	}
	if _, ok := t.Tokens[c.Id]; ok {
		return fmt.Errorf("token %s %w", c.Id, ErrExists)
	}
	if c.Role != roleNode && c.Role != roleCoordinator {
		return fmt.Errorf("token for role %q: only nodes and coordinators come by token", c.Role)
	}
	if c.Uses == 1 || c.Uses > MaxUses || c.Uses > 0 && c.Role != roleNode {
		return fmt.Errorf("%w: a %s's token for %d uses, want a node's for 2 to %d, or none given for one", ErrFormat, c.Role, c.Uses, MaxUses)
	}
	for _, k := range slices.Sorted(maps.Keys(c.Labels)) {
		if err := cmp.Or(checkText("label", k, maxText),
			checkText("label "+k, c.Labels[k], maxText)); err != nil {
			return err
		}
	}
	t.Tokens = maps.Clone(t.Tokens)
	t.Tokens[c.Id] = Token{SecretHash: hash, Expires: c.ExpiresMs, Role: c.Role, Labels: c.Labels,
		Uses: c.Uses}
	t.record(&audit.TokenCreated{ID: c.Id, Role: c.Role, ExpiresMS: c.ExpiresMs, Uses: c.Uses})
	return nil
}

// enrol binds a token to one key. A node may repeat the request with the same key until the token
// expires; another key is an incident. A node whose certificate is too old to renew can return with
// its old key and a new token.
func (t *transition) enrol(c *choirv1.Enrol) error {
	if err := cmp.Or(CheckName("node", c.Name), checkTime(c.TimeMs)); err != nil {
		return err
	}
	if err := checkKey("public key", c.PublicKey); err != nil {
		return err
	}
	fresh, err := t.useToken(tokenUse{c.TokenId, c.SecretHash, roleNode, c.Name, c.PublicKey,
		c.TimeMs})
	if err != nil {
		return err
	}
	if !fresh {
		if t.Nodes[c.Name].Revoked {
			return fmt.Errorf("%w: node %s was revoked", ErrToken, c.Name)
		}
		return nil // enrolled before
	}
	old, again := t.Nodes[c.Name]
	if again && (old.Revoked || !bytes.Equal(old.Key, c.PublicKey)) {
		return fmt.Errorf("node %s %w, enrolled with another token", c.Name, ErrExists)
	}
	for _, n := range t.Nodes {
		if n.Revoked && bytes.Equal(n.Key, c.PublicKey) {
			return fmt.Errorf("%w: its key was revoked", ErrToken)
		}
	}
	token := t.Tokens[c.TokenId]
	t.Nodes = maps.Clone(t.Nodes)
	old.Key, old.Token, old.Labels = c.PublicKey, c.TokenId, token.Labels // Spent stays
	t.Nodes[c.Name] = old
	if !again {
		t.Roster++
	}
	t.record(&audit.Enrolled{Node: c.Name, Key: c.PublicKey, Token: c.TokenId})
	return nil
}

// tokenUse is an attempt to use a token.
type tokenUse struct {
	id     string
	secret []byte // hash
	role   string
	name   string
	key    []byte
	time   int64 // Unix milliseconds
}

// useToken binds a token to the name and key that use it first. fresh is false if the same name and
// key used it before.
func (t *transition) useToken(u tokenUse) (fresh bool, err error) {
	token, ok := t.Tokens[u.id]
	switch {
	case !ok:
		return false, fmt.Errorf("%w: it is not known", ErrToken)
	case !bytes.Equal(token.SecretHash[:], u.secret):
		return false, fmt.Errorf("%w: its secret is wrong", ErrToken)
	case token.Role != u.role:
		return false, fmt.Errorf("%w: it is for a %s, not for a %s", ErrToken, token.Role, u.role)
	case token.Revoked:
		return false, fmt.Errorf("%w: it was revoked", ErrToken)
	case u.time > token.Expires:
		return false, fmt.Errorf("%w: it has expired", ErrToken)
	case token.Uses > 0:
		return t.useFleetToken(u, token)
	case token.Node != "" && !bytes.Equal(token.Key, u.key):
		return false, t.tokenReused(u, token)
	case token.Node != "" && token.Node != u.name:
		return false, fmt.Errorf("%w: it was used by %s %s", ErrToken, u.role, token.Node)
	case token.Node == u.name:
		return false, nil
	}
	token.Node, token.Key = u.name, u.key
	t.Tokens = put(t.Tokens, u.id, token)
	return true, nil
}

// useFleetToken admits one more node with a token for several. Each node must have its own key, so
// a copy of a node's directory on another machine is not admitted.
func (t *transition) useFleetToken(u tokenUse, token Token) (fresh bool, err error) {
	for name, n := range t.Nodes {
		if bytes.Equal(n.Key, u.key) && name != u.name {
			return false, fmt.Errorf("%w: its key is that of node %s, and each node makes its own",
				ErrToken, name)
		}
	}
	switch n, known := t.Nodes[u.name]; {
	case known && !bytes.Equal(n.Key, u.key):
		return false, fmt.Errorf("node %s %w, with another key", u.name, ErrExists)
	case known && n.Token == u.id:
		return false, nil
	}
	if token.Admitted >= token.Uses {
		return false, fmt.Errorf("%w: it has admitted %d nodes, and is for no more",
			ErrToken, token.Admitted)
	}
	token.Admitted++
	t.Tokens = put(t.Tokens, u.id, token)
	return true, nil
}

// tokenReused records an incident when a used token comes with another key. It does so once per
// token.
func (t *transition) tokenReused(u tokenUse, token Token) error {
	if !token.Incident {
		token.Incident = true
		t.Tokens = put(t.Tokens, u.id, token)
		t.record(&audit.Incident{Node: u.name, Reason: audit.ReasonTokenReuse, First: token.Key,
			Second: u.key})
		t.incident = true
	}
	return fmt.Errorf("%w: it was used by %s %s with another key", ErrToken, u.role, token.Node)
}

// checkKey refuses anything but an Ed25519 public key.
func checkKey(field string, key []byte) error {
	if len(key) != ed25519.PublicKeySize {
		return fmt.Errorf("%w: %s of %d bytes, want %d",
			ErrFormat, field, len(key), ed25519.PublicKeySize)
	}
	return nil
}

// revokeToken invalidates a token and drops the request to join that used it. Nodes that enrolled
// with the token stay; they are revoked by name.
func (t *transition) revokeToken(c *choirv1.RevokeToken) error {
	token, ok := t.Tokens[c.Id]
	switch {
	case !ok:
		return fmt.Errorf("token %q does not exist", c.Id)
	case token.Revoked:
		return nil
	}
	token.Revoked = true
	t.Tokens = put(t.Tokens, c.Id, token)
	if j, ok := t.Joins[token.Node]; ok && j.Token == c.Id {
		t.Joins = without(t.Joins, token.Node)
	}
	t.record(&audit.TokenRevoked{ID: c.Id})
	return nil
}

// revokeNode ends a node's membership. The node is never invited again, but stays in the list: its
// name is taken for ever.
func (t *transition) revokeNode(c *choirv1.RevokeNode) error {
	n, ok := t.Nodes[c.Name]
	switch {
	case !ok:
		return fmt.Errorf("node %q does not exist", c.Name)
	case n.Revoked:
		return nil
	}
	n.Revoked = true
	t.Nodes = put(t.Nodes, c.Name, n)
	t.Roster++
	t.record(&audit.NodeRevoked{Node: c.Name})
	return nil
}

// revokePerson invalidates a person's certificate. The state need not know the certificate, because
// only its holder ever presents it.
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
			return fmt.Errorf("the certificate is of coordinator %s, which is removed, not revoked", v.Name)
		}
	}
	t.Revoked = put(t.Revoked, fingerprint.String(), true)
	t.record(&audit.PersonRevoked{Fingerprint: fingerprint})
	t.nameHolder(fingerprint, c.Certificate)
	return nil
}

package state

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Token admits one node or several, or lets one machine ask to become a coordinator.
type Token struct {
	SecretHash Digest
	Expires    int64 // Unix milliseconds
	Role       string
	Labels     map[string]string
	Node       string // name of the node or coordinator that used it; not set if Uses is
	Key        []byte // public key of that node or coordinator
	Incident   bool   // somebody used it again with another key
	Revoked    bool   `json:",omitempty"`
	Uses       uint32 `json:",omitempty"` // number of nodes that it admits; 0: one
	Admitted   uint32 `json:",omitempty"` // number of nodes that it has admitted, if Uses is set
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

package state

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Token is an enrolment token. It admits one or more nodes or one device, or allows one machine to
// request to join as a coordinator.
type Token struct {
	SecretHash Digest
	Expires    int64 // expiry time, in Unix milliseconds
	Role       string
	Labels     map[string]string
	// Node is the name of the node, device or coordinator that used the token. It is empty for an
	// unused token and for a multi-use token.
	Node string
	Key  []byte // public key of the machine that used the token
	// Incident is true if someone has tried to use the token again with a different key.
	Incident bool
	Revoked  bool   `json:",omitempty"`
	Uses     uint32 `json:",omitempty"` // maximum number of nodes to admit; 0 means one
	Admitted uint32 `json:",omitempty"` // number of nodes that a multi-use token has admitted
}

// Token returns the token with the given ID, of any role, and whether it exists.
func (s *State) Token(id string) (Token, bool) {
	if token, ok := s.Tokens[id]; ok {
		return token, true
	}
	return s.DeviceTokens.Get(id)
}

func (t *transition) putToken(id string, token Token) {
	if token.Role == device.Role {
		t.DeviceTokens = t.DeviceTokens.With(id, token)
		return
	}
	t.Tokens = put(t.Tokens, id, token)
}

// createToken adds a token. The state stores only a hash of the token's secret.
func (t *transition) createToken(c *choirv1.CreateToken) error {
	if err := CheckName("token", c.Id); err != nil {
		return err
	}
	hash, err := digest("secret_hash", c.SecretHash)
	if err := cmp.Or(err, checkTime(c.ExpiresMs)); err != nil {
		return err
	}
	if _, ok := t.Token(c.Id); ok {
		return fmt.Errorf("token %s %w", c.Id, ErrExists)
	}
	if c.Role != roleNode && c.Role != roleCoordinator && c.Role != device.Role {
		return fmt.Errorf("cannot create a token for role %q: expected node, device or coordinator",
			c.Role)
	}
	if c.Uses == 1 || c.Uses > MaxUses || c.Uses > 0 && c.Role != roleNode {
		return fmt.Errorf("%w: a %s token cannot have %d uses; set uses to 2 to %d for a reusable node "+
			"token, and omit it for any other token", ErrFormat, c.Role, c.Uses, MaxUses)
	}
	for _, k := range slices.Sorted(maps.Keys(c.Labels)) {
		if err := cmp.Or(checkText("label", k, maxText),
			checkText("label "+k, c.Labels[k], maxText)); err != nil {
			return err
		}
	}
	if err := t.noteLocalNodes(c.LocalNodes); err != nil {
		return err
	}
	t.putToken(c.Id, Token{SecretHash: hash, Expires: c.ExpiresMs, Role: c.Role, Labels: c.Labels,
		Uses: c.Uses})
	t.record(&audit.TokenCreated{ID: c.Id, Role: c.Role, ExpiresMS: c.ExpiresMs, Uses: c.Uses})
	return nil
}

// tokenUse is an attempt to use a token.
type tokenUse struct {
	id     string
	secret []byte // hash of the token's secret
	role   string
	name   string
	key    []byte
	time   int64 // time of the attempt, in Unix milliseconds
}

// useToken validates a token and binds it to the first name and public key that use it. `fresh` is
// false if the same name and key have used the token before.
func (t *transition) useToken(u tokenUse) (fresh bool, err error) {
	token, ok := t.Token(u.id)
	switch {
	case !ok:
		return false, fmt.Errorf("%w: the token is unknown", ErrToken)
	case !bytes.Equal(token.SecretHash[:], u.secret):
		return false, fmt.Errorf("%w: the token's secret is wrong", ErrToken)
	case token.Role != u.role:
		return false, fmt.Errorf("%w: the token is for a %s, not for a %s", ErrToken, token.Role, u.role)
	case token.Revoked:
		return false, fmt.Errorf("%w: the token was revoked", ErrToken)
	case u.time > token.Expires:
		return false, fmt.Errorf("%w: the token has expired", ErrToken)
	case token.Uses > 0:
		return t.useFleetToken(u, token)
	case token.Node != "" && !bytes.Equal(token.Key, u.key):
		return false, t.tokenReused(u, token)
	case token.Node != "" && token.Node != u.name:
		return false, fmt.Errorf("%w: the token was already used by %s %s", ErrToken, u.role, token.Node)
	case token.Node == u.name:
		return false, nil
	}
	token.Node, token.Key = u.name, u.key
	t.putToken(u.id, token)
	return true, nil
}

// useFleetToken admits another node with a multi-use token. Each node must have its own key, so a
// copy of a node's directory on another machine is rejected.
func (t *transition) useFleetToken(u tokenUse, token Token) (fresh bool, err error) {
	for name, n := range t.Nodes {
		if bytes.Equal(n.Key, u.key) && name != u.name {
			return false, fmt.Errorf("%w: this key already belongs to node %s; each node must generate "+
				"its own key",
				ErrToken, name)
		}
	}
	switch n, known := t.Nodes[u.name]; {
	case known && !bytes.Equal(n.Key, u.key):
		return false, fmt.Errorf("node %s %w with a different key", u.name, ErrExists)
	case known && n.Token == u.id:
		return false, nil
	}
	if token.Admitted >= token.Uses {
		return false, fmt.Errorf("%w: the token has reached its limit of %d nodes",
			ErrToken, token.Admitted)
	}
	token.Admitted++
	t.putToken(u.id, token)
	return true, nil
}

// tokenReused returns the error for a token that is used again with a different public key. It also
// records an incident, but only once per token.
func (t *transition) tokenReused(u tokenUse, token Token) error {
	if !token.Incident {
		token.Incident = true
		t.putToken(u.id, token)
		t.record(&audit.Incident{Node: u.name, Reason: audit.ReasonTokenReuse, First: token.Key,
			Second: u.key})
		t.incident = true
	}
	return fmt.Errorf("%w: the token was already used by %s %s with another key",
		ErrToken, u.role, token.Node)
}

// revokeToken revokes a token and drops any pending join request that used it. Nodes that enrolled
// with the token remain members, and must be revoked separately.
func (t *transition) revokeToken(c *choirv1.RevokeToken) error {
	token, ok := t.Token(c.Id)
	switch {
	case !ok:
		return fmt.Errorf("token %q does not exist", c.Id)
	case token.Revoked:
		return nil
	}
	token.Revoked = true
	t.putToken(c.Id, token)
	if j, ok := t.Joins[token.Node]; ok && j.Token == c.Id {
		t.Joins = without(t.Joins, token.Node)
	}
	t.record(&audit.TokenRevoked{ID: c.Id})
	return nil
}

// revokeUnusedTokens revokes all unused tokens and all multi-use tokens.
func (t *transition) revokeUnusedTokens() {
	for id, token := range t.DeviceTokens.All() {
		if token.Node == "" {
			token.Revoked = true
			t.putToken(id, token)
		}
	}
	t.Tokens = maps.Clone(t.Tokens)
	for id, token := range t.Tokens {
		if token.Node == "" && !token.Revoked {
			token.Revoked = true
			t.Tokens[id] = token
		}
	}
}

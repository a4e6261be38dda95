package cluster

import (
	"context"
	"crypto/sha256"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// personKey is the context key for the identity of the operator or officer who made the current
// request.
type personKey struct{}

// WithPerson returns a context that identifies the operator or officer who made a request. Raft
// commands that are proposed with this context record that person as their author. The caller must
// have verified the person's certificate.
func WithPerson(ctx context.Context, person seal.Identity) context.Context {
	return context.WithValue(ctx, personKey{}, person)
}

// attribute records in a command who issued it and when, using the identity that WithPerson stored
// in ctx. It does nothing if ctx has no identity, or if the federation's protocol version is too
// old to record authors.
func (p *Proposer) attribute(ctx context.Context, cmd *choirv1.Command) {
	person, ok := ctx.Value(personKey{}).(seal.Identity)
	if !ok || !p.Replica.State().RecordsAuthors() {
		return
	}
	key, certificate := seal.KeyFingerprint(person.Key), sha256.Sum256(person.Certificate.Raw)
	cmd.Act = &choirv1.Act{Name: person.Name, Role: string(person.Role), Key: key[:],
		Certificate: certificate[:], TimeMs: p.Now().UnixMilli()}
}

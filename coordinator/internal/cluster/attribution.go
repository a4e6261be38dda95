package cluster

import (
	"context"
	"crypto/sha256"

	"choir.example/internal/protocol"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// personKey is the context key of the person for whom commands are proposed.
type personKey struct{}

// WithPerson returns a context whose commands are acts of a person with a verified certificate.
func WithPerson(ctx context.Context, person seal.Identity) context.Context {
	return context.WithValue(ctx, personKey{}, person)
}

// attribute adds the context's person and the time to a command, if the protocol has them.
func (p *Proposer) attribute(ctx context.Context, cmd *choirv1.Command) {
	person, ok := ctx.Value(personKey{}).(seal.Identity)
	if !ok || !protocol.Attribution.In(p.Replica.State().Speaks()) {
		return
	}
	key, certificate := seal.KeyFingerprint(person.Key), sha256.Sum256(person.Certificate.Raw)
	cmd.Act = &choirv1.Act{Name: person.Name, Role: string(person.Role), Key: key[:],
		Certificate: certificate[:], TimeMs: p.Now().UnixMilli()}
}

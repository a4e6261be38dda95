package cluster

import (
	"context"
	"crypto/sha256"

	"choir.example/internal/protocol"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// personKey is the context key for the identity of the person on whose behalf commands are
// proposed.
type personKey struct{}

// WithPerson returns a context that attributes proposed commands to person, whose certificate must
// have been verified.
func WithPerson(ctx context.Context, person seal.Identity) context.Context {
	return context.WithValue(ctx, personKey{}, person)
}

// attribute adds the current time and the person set by WithPerson to the command. It does nothing
// if ctx has no person or the federation's protocol version does not support attribution.
func (p *Proposer) attribute(ctx context.Context, cmd *choirv1.Command) {
	person, ok := ctx.Value(personKey{}).(seal.Identity)
	if !ok || !protocol.Attribution.In(p.Replica.State().Speaks()) {
		return
	}
	key, certificate := seal.KeyFingerprint(person.Key), sha256.Sum256(person.Certificate.Raw)
	cmd.Act = &choirv1.Act{Name: person.Name, Role: string(person.Role), Key: key[:],
		Certificate: certificate[:], TimeMs: p.Now().UnixMilli()}
}

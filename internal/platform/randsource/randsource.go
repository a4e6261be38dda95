// Package randsource lets tests replace the source of randomness of an in-process federation. The
// replacement is passed in a context under an unexported key, so no flag, file, environment
// variable or exported field can enable it. Only internal/testutil may call WithSource, and a
// repository test enforces that rule.
package randsource

import (
	"context"
	"crypto/rand"
	"io"
)

// A Source returns a new stream of random bytes for the named node or coordinator. The stream must
// be safe for concurrent use.
type Source func(name string) io.Reader

type key struct{}

// WithSource returns a context that makes in-process federations get their randomness from s.
func WithSource(ctx context.Context, s Source) context.Context {
	return context.WithValue(ctx, key{}, s)
}

// Seeded reports whether the context has a Source.
func Seeded(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// Reader returns the named stream from the context's Source, or crypto/rand.Reader if the context
// has no Source.
func Reader(ctx context.Context, name string) io.Reader {
	if s, ok := ctx.Value(key{}).(Source); ok {
		return s(name)
	}
	return rand.Reader
}

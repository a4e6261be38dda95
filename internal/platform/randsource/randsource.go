// Package randsource lets tests replace the randomness of an in-process federation. The replacement
// travels in a context under a private key, so no flag, file, variable or exported field can select
// it. Only internal/testutil may call WithSource; a test of the repository checks that.
package randsource

import (
	"context"
	"crypto/rand"
	"io"
)

// A Source returns a new stream for a named member, safe for concurrent use.
type Source func(name string) io.Reader

type key struct{}

// WithSource returns a context whose federations draw from s.
func WithSource(ctx context.Context, s Source) context.Context {
	return context.WithValue(ctx, key{}, s)
}

// Seeded reports whether the context has a Source.
func Seeded(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// Reader returns crypto/rand.Reader, or a stream of the context's Source.
func Reader(ctx context.Context, name string) io.Reader {
	if s, ok := ctx.Value(key{}).(Source); ok {
		return s(name)
	}
	return rand.Reader
}

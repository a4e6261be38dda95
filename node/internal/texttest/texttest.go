// Package texttest provides a table with a text column and a tiny text encoder for tests.
package texttest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

// Hashes is the JSON fragment of settings for a text column that stores only hashes.
const Hashes = `"length":8,"buckets":100,"words":1`

// Model returns an untrained model named "toy" for a schema.
func Model(t testing.TB, schema *schemas.Schema) *model.Model {
	t.Helper()
	rows := []schemas.Row{make(schemas.Row, schema.Values())}
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(schema.Features(), 4).Compile()
	if err != nil {
		t.Fatal(err)
	}
	return &model.Model{Name: "toy", Variant: model.VariantFloat32, Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(1)}
}

// Schema returns a schema with an owner column, a text column with the given JSON settings, and a
// label.
func Schema(t testing.TB, settings string) *schemas.Schema {
	t.Helper()
	return nodetest.ParseSchema(t, `{"name":"texts","unit":"row","label":"y","columns":[
		{"name":"who","kind":"id","owner":true,"min":1,"max":1e6},
		{"name":"text","kind":"text",`+settings+`},{"name":"y","kind":"boolean"}]}`)
}

// Table creates a table whose text column stores the texts, not only their hashes.
func Table(t testing.TB, tables *store.Tables) *store.Store {
	t.Helper()
	table, err := tables.SetSchema("", Schema(t, `"encoder":"tiny"`))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// CSV returns CSV text with one row for each number in the half-open range [from, to). Each row has
// a unique owner and text.
func CSV(from, to int) string {
	var b strings.Builder
	b.WriteString("who,text,y\n")
	for i := from; i < to; i++ {
		words := encodertest.Words
		fmt.Fprintf(&b, "%d,%s %s %d,%d\n", i+1, words[i%2], words[i/2%len(words)], i, i%2)
	}
	return b.String()
}

// Encoders is a fake encoder cache that holds the tiny encoder and counts the texts that it
// encodes.
type Encoders struct {
	Schema *schemas.Schema // schema of a job that uses the encoder
	// Set holds the encoders by digest. Using an encoder directly from Set does not increment the
	// `Texts` counter.
	Set   vectors.Set
	Texts atomic.Int64 // number of texts encoded so far
	Gone  atomic.Bool  // Setting `Gone` to true simulates a node that has removed the encoder.
	Each  func()       // Each, if not nil, is called once for every text that is encoded.
}

// NewEncoders returns an Encoders that holds one tiny encoder.
func NewEncoders(t testing.TB) *Encoders {
	t.Helper()
	e := &Encoders{Set: vectors.Set{}}
	e.Schema = e.Add(t, 1)
	return e
}

// Add adds an encoder generated from a seed, and returns the schema of a job that uses it.
func (e *Encoders) Add(t testing.TB, seed uint64) *schemas.Schema {
	t.Helper()
	encoder, file := encodertest.New(t, seed)
	digest := vectors.Digest(file)
	e.Set[digest] = encoder
	return Schema(t, fmt.Sprintf(`"encoder":"tiny","digest":%q,"dim":%d`, digest, encodertest.Dim))
}

// Have reports whether the encoder exists and Gone is not set.
func (e *Encoders) Have(digest string) bool { return e.Set[digest] != nil && !e.Gone.Load() }

// IsWanted returns the same result as Have.
func (e *Encoders) IsWanted(digest string) bool { return e.Have(digest) }

// Acquire returns the encoder, wrapped so that it counts texts in e.Texts.
func (e *Encoders) Acquire(_ context.Context, digest string) (vectors.Encoder, func(), error) {
	return counting{e, e.Set[digest]}, func() {}, nil
}

type counting struct {
	in *Encoders
	vectors.Encoder
}

func (c counting) Round(text string) (textvalue.Rounded, bool) {
	c.in.Texts.Add(1)
	if c.in.Each != nil {
		c.in.Each()
	}
	return c.Encoder.Round(text)
}

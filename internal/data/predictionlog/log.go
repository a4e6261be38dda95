package predictionlog

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
)

// The prefixes of the names of a log's values.
const (
	ChunkPrefix  = "predictions/"
	SchemaPrefix = "prediction schemas/"
)

// Period identifies the predictions that one release made on one day.
type Period struct {
	Model   string
	Day     time.Time // start of the day in UTC
	Release uint64
	Schema  string // see SchemaID
}

// SchemaID returns the name under which a release's schema is stored, after SchemaPrefix.
func SchemaID(s *schemas.Schema) string { return fmt.Sprintf("%.8x", s.Digest()) }

// ModelPrefix returns the prefix of the names of a model's chunks.
func ModelPrefix(model string) string { return ChunkPrefix + url.PathEscape(model) + "/" }

// Prefix returns the prefix of the names of the period's chunks.
func (p Period) Prefix() string {
	return fmt.Sprintf("%s%s/%020d/%s/", ModelPrefix(p.Model), p.Day.Format(time.DateOnly), p.Release,
		p.Schema)
}

// ChunkName returns the name of the period's chunk number n.
func (p Period) ChunkName(n int) string { return fmt.Sprintf("%s%09d", p.Prefix(), n) }

// ParseName is the inverse of ChunkName. The parts of an invalid name stay zero.
func ParseName(name string) (p Period, n int) {
	parts := strings.Split(name, "/")
	if len(parts) != 6 {
		return p, 0
	}
	p.Model, _ = url.PathUnescape(parts[1])
	p.Day, _ = time.Parse(time.DateOnly, parts[2])
	p.Release, _ = strconv.ParseUint(parts[3], 10, 64)
	p.Schema = parts[4]
	n, _ = strconv.Atoi(parts[5])
	return p, n
}

// Log reads the log from the named values of a snapshot or a transaction.
type Log struct {
	Names func(prefix string) []string // sorted
	Value func(name string) ([]byte, error)
}

// Periods returns the periods whose chunks have the given prefix. A model's oldest comes first.
func (l Log) Periods(prefix string) (all []Period) {
	for _, name := range l.Names(prefix) {
		p, _ := ParseName(name)
		all = append(all, p)
	}
	return slices.Compact(all)
}

// Schema returns the schema of a period's release.
func (l Log) Schema(p Period) (*schemas.Schema, error) {
	b, err := l.Value(SchemaPrefix + p.Schema)
	if err != nil {
		return nil, err
	}
	return schemas.ParseSchema(b)
}

// Each decodes the chunks whose names have the given prefix. It continues after an unreadable
// chunk, and returns the first error.
func (l Log) Each(prefix string, each func(*Header, *Entry)) (failed error) {
	for _, name := range l.Names(prefix) {
		chunk, err := l.Value(name)
		if err == nil {
			err = Decode(chunk, each)
		}
		failed = cmp.Or(failed, err)
	}
	return failed
}

package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/overlap"
	"choir.example/node/store/internal/table"
)

// In a table without a key column, rows can be identified only by their values. An import into such
// a table therefore compares the file's rows with the stored rows, and reports duplicates. The
// table may gain a key column later. An import then copies each key from the file to the stored row
// that has the same values.

// Overlap selects what happens if a file has no key column and repeats rows of an earlier import.
// If the value is empty, the node's policy decides. The store itself treats an empty value as
// OverlapAllow.
type Overlap string

// The values of Overlap.
const (
	OverlapAllow  Overlap = "allow" // import the file, with a warning in Imported.Overlap
	OverlapRefuse Overlap = "refuse"
)

// ErrOverlap is wrapped by the error for an import that was rejected because it may duplicate
// stored rows.
var ErrOverlap = errors.New("the file duplicates rows that are already in the table")

// checkOverlap returns a warning if a file without keys duplicates rows of an earlier import. With
// OverlapRefuse it returns an error instead. It ignores the rows in `except`, which may be nil.
func checkOverlap(
	ctx context.Context, tx *table.Tx, file *stagedRows, except bitset, absent []string, src *Source,
) (string, error) {
	blocks := tx.Base().InOrder()
	if len(blocks) == 0 {
		return "", nil
	}
	grown := slices.ContainsFunc(blocks,
		func(b *engine.Block) bool { return b.ShapeID != tx.Shape().ID })
	m := &rowMatcher{tx: tx, file: file.without(except), absent: absent, blocks: blocks,
		includes: everyRow,
		skips:    func(column *schemas.Column) bool { return (column.Owner || column.Group) && grown },
		trusts:   func(v overlap.Verdict) bool { return v.Overlaps }}
	equal := 0
	err := m.run(ctx, func(_, _ uint64) error {
		equal++
		return nil
	})
	if err != nil {
		return "", err
	}
	var others []*engine.ImportRecord
	for i, v := range m.verdicts {
		if v.Overlaps {
			others = append(others, tx.Base().Imports[i])
		}
	}
	if len(others) == 0 {
		return "", nil
	}
	text := fmt.Sprintf("%s overlaps %s: %d of its %s match stored rows", src.Name,
		nameImports(others), equal, format.Count(file.rows, "row"))
	const hint = "; set key: true in the schema for the column that identifies a row, or export " +
		"only new rows"
	if src.Overlap == OverlapRefuse {
		text += ", and each duplicate would add to the row's privacy loss"
		return "", usererr.WithKind(errors.New(text+hint), ErrOverlap)
	}
	return text + ", and are now stored twice" + hint, nil
}

// nameImports describes the given imports for a message. It names the newest three, and gives only
// the number of the others.
func nameImports(all []*engine.ImportRecord) string {
	const limit = 3
	var names []string
	for _, r := range all[max(0, len(all)-limit):] {
		names = append(names, fmt.Sprintf("%s (import %s)", r.File, r.Public().ID))
	}
	if len(all) > limit {
		names = append(names, format.Count(len(all)-limit, "earlier import"))
	}
	return strings.Join(names, " and ")
}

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

// Rows without a key can only be told by their values. An import into a table without a key says
// when it repeats stored rows. After a key was added, an import gives its keys to such rows.

// Overlap says what becomes of a file without keys that repeats the rows of an earlier import.
// Empty leaves that to the node's policy; a store then allows it.
type Overlap string

// What to do about an overlap.
const (
	OverlapAllow  Overlap = "allow" // import the file, and say so in Imported.Overlap
	OverlapRefuse Overlap = "refuse"
)

// ErrOverlap is wrapped by the error of an import that OverlapRefuse has stopped.
var ErrOverlap = errors.New("the file repeats rows that the table has")

// checkOverlap returns a warning if a file without keys repeats the rows of an earlier import. With
// OverlapRefuse that is an error.
func checkOverlap(
	ctx context.Context, tx *table.Tx, file *stagedRows, absent []string, src *Source,
) (string, error) {
	blocks := tx.Base().InOrder()
	if len(blocks) == 0 {
		return "", nil
	}
	grown := slices.ContainsFunc(blocks,
		func(b *engine.Block) bool { return b.ShapeID != tx.Shape().ID })
	m := &rowMatcher{tx: tx, file: file.each, absent: absent, blocks: blocks, includes: everyRow,
		skips:  func(column *schemas.Column) bool { return column.Owner && grown },
		trusts: func(v overlap.Verdict) bool { return v.Overlaps }}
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
	text := fmt.Sprintf("%s overlaps %s: %d of its %s equal rows there", src.Name,
		nameImports(others), equal, format.Count(file.rows, "row"))
	const hint = "; give the column that identifies a row key: true in the schema, " +
		"or export only new rows"
	if src.Overlap == OverlapRefuse {
		text += ", and each copy of a row would cost privacy again"
		return "", usererr.WithKind(errors.New(text+hint), ErrOverlap)
	}
	return text + ", and count twice now" + hint, nil
}

// nameImports names the newest few of some imports, for a message.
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

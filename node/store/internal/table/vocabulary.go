package table

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"choir.example/internal/data/predictionlog"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// errAllUsed stops the search for unused vocabulary entries early.
var errAllUsed = errors.New("all vocabulary entries are in use")

// PruneVocabulary replaces unused vocabulary entries with placeholders, because an entry may be a
// person's name. An entry is unused if no stored row refers to it. Entries that a user listed in
// the schema are never replaced.
//
// The remaining categories keep their numbers, so no row needs to change. The rows also stay
// readable if a repair falls back to an older schema.
//
// Nothing is pruned if a block is unreadable. A table is never pruned unless it sets Schema.Grow,
// because a fixed vocabulary determines which files and jobs the table accepts.
func (tx *Tx) PruneVocabulary(ctx context.Context) error {
	return tx.prune(ctx, tx.prunableWords())
}

// prunableWords starts a search among the entries that imports have added to the schema.
func (tx *Tx) prunableWords() *forget.Words {
	var d Declared
	if b, _ := tx.Value(declaredName); !tx.Schema().Grow || json.Unmarshal(b, &d) != nil ||
		d.Schema == nil {
		return forget.WordsBeyond(tx.Schema(), tx.Schema())
	}
	return forget.WordsBeyond(tx.Schema(), d.wordsOf(tx.Schema()))
}

// prune replaces the entries that no row uses. It stops reading once it has seen them all.
func (tx *Tx) prune(ctx context.Context, words *forget.Words) error {
	if words.AllUsed() {
		return nil
	}
	newestFirst := tx.Blocks()
	slices.Reverse(newestFirst)
	pass := tx.NewPass(ctx)
	err := pass.EachBlock(newestFirst, func(_ *engine.Block, rows *engine.Rows) error {
		for i := range rows.Len() {
			words.Note(rows.Row(i))
		}
		if words.AllUsed() {
			return errAllUsed
		}
		return nil
	})
	if errors.Is(err, errAllUsed) || pass.unread != nil {
		return nil
	} else if err != nil {
		return err
	}
	// An erasure must still find a listed owner who has only logged predictions.
	_ = tx.Predictions().Each(predictionlog.ChunkPrefix,
		func(h *predictionlog.Header, e *predictionlog.Entry) {
			row, _ := pass.AsRow(h, e)
			words.Note(row)
		})
	tx.SetSchema(words.Blanked())
	return nil
}

// pruneVocabularyIfRoom calls PruneVocabulary only if there is enough disk space. Transactions that
// free space use it, because they must succeed even on a full disk. If the pruning is skipped, a
// later transaction does it.
func (tx *Tx) pruneVocabularyIfRoom(ctx context.Context) error {
	if tx.table.CheckSpace(engine.FlushBytes) != nil {
		return nil
	}
	return tx.PruneVocabulary(ctx)
}

package inference

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/textencoder/vectors"
)

// encoded returns rows as a release reads them: a copy with vectors in place of the texts, if its
// schema has an encoder. The rows themselves keep their texts, for feedback. cut counts the texts
// of which the encoder read only the beginning.
func (r *release) encoded(rows []schemas.Row) (_ []schemas.Row, cut int, err error) {
	if !vectors.NeedsEncoder(r.model.Schema) {
		return rows, 0, nil
	}
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i] = slices.Clone(rows[i])
	}
	cut, err = r.putVectors(rows)
	return rows, cut, err
}

// putVectors replaces the texts in rows by their vectors.
func (r *release) putVectors(rows []schemas.Row) (cut int, err error) {
	if r.encode == nil {
		return vectors.Set{}.EncodeRows(r.model.Schema, rows)
	}
	cut, err = r.encode(r.model.Schema, rows)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, newRequestError(failedEncoder,
			fmt.Errorf("the encoder of model %s is damaged or missing, and "+
				"the node fetches it again; ask again later", r.model.Name))
	}
	return cut, newRequestError(failedOther, err)
}

// truncationWarning says that texts were longer than the encoder's length.
func truncationWarning(texts int) string {
	return fmt.Sprintf("the encoder reads only the beginning of %s",
		format.Count(texts, "long text"))
}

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

// encoded returns the rows in the form that the model reads. If the schema uses a text encoder, it
// returns a copy in which texts are replaced by vectors. The original rows keep their texts, which
// are needed for feedback. It also returns the number of texts that the encoder truncated (cut).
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
			fmt.Errorf("the encoder of model %s is damaged or missing, and the node is downloading it "+
				"again; retry later", r.model.Name))
	}
	return cut, newRequestError(failedOther, err)
}

// truncationWarning returns the warning for texts that exceed the encoder's maximum length.
func truncationWarning(texts int) string {
	return fmt.Sprintf("the encoder truncated %s",
		format.Count(texts, "long text"))
}

package nn

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

func (n *Network) CheckColumns(s *schemas.Schema) error {
	// An image contains no ids, so the check below for misused id columns does not apply.
	if err := n.CheckTables(s); err != nil || s.Image != nil {
		return err
	}
	if schemas.IsRaw(s) && HasFormulas(n.spec.Layers) {
		// Allow this network to read id columns as numbers, which is normally an error. An imported
		// model may need to compare ids in order to compute a mask.
		return nil
	}
	columns := s.FeatureColumns()
	for i := range n.nodes {
		at := &n.nodes[i]
		if at.table != nil || at.root < 0 ||
			!slices.ContainsFunc(at.inputs, func(from int) bool { return n.root(from) < 0 }) {
			continue
		}
		read := [][]int{{0, len(columns)}}
		if l, ok := at.layer.(selection); ok {
			read = l.spans
		}
		for _, place := range spanIndices(read) {
			if place < len(columns) && HoldsIDs(&columns[place]) {
				return fmt.Errorf("layer %s reads column %s as numbers, but the column holds ids; use an "+
					"embedding layer",
					at.name, columns[place].Name)
			}
		}
	}
	return nil
}

// HoldsIDs reports whether a column's features are ids.
func HoldsIDs(c *schemas.Column) bool {
	return c.Kind == schemas.ID || c.Kind == schemas.Text && c.Encoder == "" ||
		c.Kind == schemas.Sequence
}

// CheckTables returns an error if an embedding table is too small for the ids that the schema
// allows. It also returns an error if an embedding layer reads a column that does not hold ids.
func (n *Network) CheckTables(s *schemas.Schema) (err error) {
	var columns []schemas.Column
	for i := range n.nodes {
		l := n.nodes[i].table
		if l == nil {
			continue
		}
		// Build the list of input columns only if an embedding layer needs it. For an image, the
		// list would be very long.
		if columns == nil {
			columns = s.FeatureColumns()
		}
		l.reads(func(column, rows int) {
			c := columns[column]
			switch greatest, ids := MaxID(&c); {
			case err != nil:
			case !ids:
				err = fmt.Errorf("layer %s reads ids from column %s, but the column is of kind %s and "+
					"holds no ids",
					n.nodes[i].name, c.Name, c.Kind)
			case greatest >= rows:
				err = fmt.Errorf("the embedding table of layer %s has %d rows for column %s; expected at "+
					"least %d",
					n.nodes[i].name, rows, c.Name, greatest+1)
			}
		})
	}
	return err
}

// MaxID returns the largest id that a column's features can have. ok is false if the features are
// not ids.
func MaxID(c *schemas.Column) (greatest int, ok bool) {
	switch c.Kind {
	case schemas.ID, schemas.Sequence:
		return int(c.Max), true
	case schemas.Text:
		return c.Buckets, c.Encoder == ""
	case schemas.Category, schemas.Boolean:
		return 1, true
	}
	return 0, false
}

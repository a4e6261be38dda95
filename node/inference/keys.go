package inference

import (
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
)

// errNoKey is returned if Deps.NeedKeys is set and a row has no key. The key is needed to detect
// duplicates. An imported file can instead be compared with earlier files, but that does not work
// for rows that arrive in small batches.
var errNoKey = errors.New("the node's privacy policy requires a key for rows and feedback, " +
	"because each duplicate of a row would spend privacy budget again")

const noKeyHint = "add a column such as {name: id, key: true} with choir data schema FILE, and " +
	"include the key in each row and prediction request. Alternatively, if no row is ever sent " +
	"twice, set policy.keyless: allow"

// checkKeyed returns an error if keys are required and the table has no key column.
func (d *Deps) checkKeyed(own *schemas.Schema) error {
	if d.NeedKeys && own != nil && !own.Keyed() {
		return fmt.Errorf("table %s has no key: %w", own.Name, errNoKey)
	}
	return nil
}

// checkKeys returns an error if the server requires row keys and a row in the feedback has none.
// The prediction id cannot replace the key for detecting duplicates, because a client may request
// several predictions for the same event.
func (d *Deps) checkKeys(own *schemas.Schema, outcomes []outcome) error {
	if !d.NeedKeys {
		return nil
	}
	if err := d.checkKeyed(own); err != nil {
		return fmt.Errorf("%w; %s", err, noKeyHint)
	}
	keys := schemas.NewKeys(own)
	for _, o := range outcomes {
		if _, ok := keys.Of(o.Rows[0]); !ok {
			return fmt.Errorf("row %d of the prediction has no key: %w; add the inputs %q to the "+
				"prediction request", o.row+1, errNoKey, keys.Columns())
		}
	}
	return nil
}

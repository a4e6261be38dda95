package inference

import (
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
)

// errNoKey is returned if Deps.NeedKeys is set and a row has no value in the key column. Rows that
// arrive in small batches need a key, because their duplicates cannot be detected in any other way.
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

// checkKeys returns an error if keys are required and a feedback row has no value in the key
// column. The key is used to detect duplicates. The prediction id cannot replace it, because a
// client may request several predictions for the same event.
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

package inference

import (
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
)

// errNoKey refuses rows that Deps.NeedKeys does not allow. A file can be tested for overlap with
// earlier ones, but rows that come a few at a time cannot.
var errNoKey = errors.New("the node's privacy policy takes rows and feedback only with a key, " +
	"because each copy of a row would cost epsilon again")

const noKeyHint = "add a column such as {name: id, key: true} with choir data schema FILE, and " +
	"send it with each row and prediction; if no row ever comes twice, set policy.keyless: allow"

// checkKeyed refuses a table without a key, if rows need one.
func (d *Deps) checkKeyed(own *schemas.Schema) error {
	if d.NeedKeys && own != nil && !own.Keyed() {
		return fmt.Errorf("table %s has no key: %w", own.Name, errNoKey)
	}
	return nil
}

// checkKeys refuses feedback whose rows lack a key, if they need one. One event may have had
// several predictions, so their ids do not do.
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
			return fmt.Errorf("row %d of the prediction has no key: %w; add the inputs %q to "+
				"the request for a prediction", o.row+1, errNoKey, keys.Columns())
		}
	}
	return nil
}

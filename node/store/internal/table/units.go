package table

import (
	"context"
	"encoding/json"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
)

// unitsName is the name of the value that holds the table's ConfirmedUnits.
const unitsName = "confirmed units"

// ConfirmedUnits maps numeric columns to the magnitudes that the table's owner has confirmed.
type ConfirmedUnits map[string]validate.TypicalRange

// ConfirmedUnits returns the owner's last confirmation. It is empty if that is absent or damaged.
func (t *Table) ConfirmedUnits() (units ConfirmedUnits) {
	if b, _ := t.Value(unitsName); json.Unmarshal(b, &units) != nil {
		return nil
	}
	return units
}

// ConfirmUnits records that the stored numbers are in the right units. A validate.UnitCheck with
// the resulting ranges accepts the stored rows and others like them, but not a new unit.
func (t *Table) ConfirmUnits(ctx context.Context) (ConfirmedUnits, error) {
	sn := t.Pin()
	defer sn.Close()
	units := ConfirmedUnits{}
	// Each pass after the first widens a range about 32 times, so the search ends soon.
	for widened := true; widened; {
		checks, err := checkUnits(ctx, sn, units)
		if err != nil {
			return nil, err
		}
		widened = false
		for _, c := range checks {
			if next := c.Accepting(); next.Max > c.Typical.Max || next.Min < c.Typical.Min {
				units[c.name] = next
				widened = true
			}
		}
	}
	tx, err := t.Edit(ctx)
	if err != nil {
		return nil, err
	}
	defer tx.Abort()
	if err := tx.PutJSON(unitsName, units); err != nil {
		return nil, err
	}
	return units, tx.Commit()
}

// columnUnits checks the column with the given name and offset.
type columnUnits struct {
	validate.UnitCheck
	name  string
	place int
}

// checkUnits compares the stored rows of each numeric column with the given ranges.
func checkUnits(
	ctx context.Context, sn *engine.Snapshot, units ConfirmedUnits,
) (checks []*columnUnits, err error) {
	schema := sn.State().Schema
	for _, c := range schema.Columns {
		if c.Kind == schemas.Numeric && (schema.Image == nil || c.Name == schema.Label) {
			place, _ := schema.Place(c.Name)
			checks = append(checks, &columnUnits{validate.UnitCheck{Typical: units[c.Name]}, c.Name, place})
		}
	}
	var arrived int64
	err = sn.Scan(func(row schemas.Row, m *engine.Meta) error {
		for _, c := range checks {
			if m.Arrived != arrived {
				c.EndImport()
			}
			c.Number(row[c.place])
		}
		arrived = m.Arrived
		return ctx.Err()
	})
	return checks, err
}

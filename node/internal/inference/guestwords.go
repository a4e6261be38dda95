package inference

import (
	"fmt"
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store"
)

// A prediction accepts a word such as guest that the table does not list, because it stores no
// history. Its feedback would, so a cached prediction keeps the word with its raw inputs.

// settleGuest removes the customer from row n if the table has listed its guest word since the
// prediction. It returns an error if the word is neither listed nor confirmed as a customer.
func (a *inputRestorer) settleGuest(table *store.Store, n int, row schemas.Row) error {
	own := a.growth.Schema()
	for _, v := range a.byRow[n] {
		if v.Guest == "" {
			continue
		}
		for k := range own.Columns {
			c := &own.Columns[k]
			if !c.Owner {
				continue
			}
			switch at, _ := own.Place(c.Name); {
			case math.IsNaN(row[at]):
			case schemas.IsGuest(c.Guests, v.Guest):
				row[at] = math.NaN()
			case !table.IsCustomer(c.Name, v.Guest):
				return fmt.Errorf("row %d: input %s: %w; if it is one real customer, import a row of "+
					"theirs with --as-is; then send the feedback again", n+1, c.Name,
					validate.UnlistedGuests(c, v.Guest))
			}
		}
	}
	return nil
}

package retention

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// links is what the rows of some customers link them to, in all tables (see forget.Links).
type links struct {
	visitors forget.Person // the customers, their other spellings and their sessions
	records  forget.Person
	sales    forget.Sales
}

func (l links) all() forget.Person { return l.visitors.With(l.records) }

// linksOf follows the links of the rows that belong to `who`, or that the tombstones cover, in the
// tables that can be opened. After an error, the result holds the links that could be found.
func (n Node) linksOf(
	ctx context.Context, who forget.Person, stones forget.Tombstones,
) (found links, err error) {
	found.visitors = who
	if len(who)+len(stones) == 0 {
		return found, nil
	}
	// A further spelling or session may have further rows.
	for known := -1; known < len(found.visitors); {
		known = len(found.visitors)
		found, err = n.scanLinks(ctx, found.visitors, stones)
	}
	return found, err
}

func (n Node) scanLinks(
	ctx context.Context, who forget.Person, stones forget.Tombstones,
) (found links, failed error) {
	found = links{visitors: who, sales: forget.Sales{}}
	tables, _ := n.open()
	for _, t := range tables {
		if !isSearchable(t.Schema()) {
			continue
		}
		err := t.Pass(ctx, func(pass *table.RowPass) error {
			s := pass.Schema()
			own, err := pass.LinksOf(table.ErasedBy(s, stones).OrOwnedBy(s, who))
			found.visitors = found.visitors.With(own.Spellings()).With(own.Sessions())
			found.records = found.records.With(own.Records())
			found.sales.Join(own.Sales)
			return err
		})
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Schema().Name, err))
		}
	}
	return found, failed
}

func isSearchable(s *schemas.Schema) bool { return forget.VisitorsOf(s).Searchable() }

// orderLinks extends unfinished erasures to the rows without ids, and to the links that FindOwner
// did not see because they arrived after the search or their table was damaged. It returns all
// unfinished erasures. Call it before the customers' rows are destroyed.
func (n Node) orderLinks(ctx context.Context, orders forget.Tombstones) (forget.Tombstones, error) {
	// An unreadable block also stops the destruction of its rows, which reports the error.
	found, _ := n.linksOf(ctx, nil, orders)
	missed := orders.Lacking(found.all().With(found.sales.Values(n.Policy.Tombstones())))
	if len(missed) == 0 {
		return orders, nil
	}
	err := n.Policy.OrderErasure(missed, 0)
	return n.Policy.Tombstones().Orders(), err
}

// Package tableoffers compares a node's tables with those that its jobs need, and lists the changes
// that wait for the node owner.
//
// No offer or other message from a coordinator changes a table. A table with Schema.Grow needs
// no change when a job gains values or wider ranges, because its rows are converted when they are
// read. The owner applies every other change with choir data schema --accept.
package tableoffers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Change is a change to a table that a job needs.
type Change struct {
	Job     string   `json:"job"`
	Table   string   `json:"table"`
	New     bool     `json:"new,omitempty"` // whether the change creates the table
	Changes []string `json:"changes,omitempty"`
	// Conflict says why the table cannot be extended to suit the job. Schema is then nil.
	Conflict string `json:"conflict,omitempty"`
	// Schema is the schema to set. It includes the changes for the jobs earlier in the list.
	Schema *schemas.Schema `json:"schema,omitempty"`
}

// Cache holds the latest offers, so that a schema is downloaded only once. It is safe for
// concurrent use, and its zero value is empty.
type Cache struct {
	latest atomic.Pointer[[]*choirv1.TableOffer]
}

// Fetch returns the coordinators' current offers.
func (c *Cache) Fetch(ctx context.Context, from *transport.Client) ([]*choirv1.TableOffer, error) {
	req, known := &choirv1.TableOffersRequest{}, map[string][]byte{}
	if latest := c.latest.Load(); latest != nil {
		for _, o := range *latest {
			req.Known, known[string(o.SchemaId)] = append(req.Known, o.SchemaId), o.Schema
		}
	}
	offers, err := from.ListTableOffers(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("get the jobs' schemas from the coordinators: %w", err)
	}
	for _, o := range offers {
		if len(o.Schema) == 0 {
			o.Schema = known[string(o.SchemaId)]
		}
	}
	c.latest.Store(&offers)
	return offers, nil
}

// Changes returns the changes that the offers need, in the order in which to apply them. allows
// checks a job's schema against the node's policy.
func Changes(
	offers []*choirv1.TableOffer, tables *store.Tables,
	allows func(*store.Store, *schemas.Schema) error,
) []Change {
	changes := []Change{}
	for _, o := range offers {
		job, offered, err := parse(o)
		if err != nil {
			continue // the node declines such a job, and its status gives the reason
		}
		var own *schemas.Schema
		refused, empty := false, false
		if table, err := tables.For(job); err == nil {
			// The declared schema omits values from rows, which must stay erasable.
			own, refused = table.DeclaredSchema(), allows(table, job) != nil
			empty = len(table.List()) == 0
		} else if !errors.Is(err, store.ErrNoTable) {
			continue // the node's status reports a damaged table
		}
		for _, earlier := range slices.Backward(changes) {
			if earlier.Table == job.Name && earlier.Schema != nil {
				own = earlier.Schema
				break
			}
		}
		c := Change{Job: o.Job, Table: job.Name, New: own == nil}
		if c.New {
			c.Schema, c.Changes = offered, describe(&schemas.Schema{}, offered)
			changes = append(changes, c)
			continue
		}
		how := statusConflict(own, job, o)
		if how != "" && empty && suitsAll(offered, offers) {
			own = withLabelOf(own, offered)
			c.Changes = []string{"label: use the job's values, because " + how}
			how = ""
		}
		if how != "" {
			c.Conflict = how
		} else if c.Schema, err = extend(own, offered, job, refused); err != nil {
			c.Conflict, c.Changes = err.Error(), nil
		} else if c.Changes = append(c.Changes, describe(own, c.Schema)...); c.Changes == nil {
			continue
		}
		changes = append(changes, c)
	}
	return changes
}

func statusConflict(table, job *schemas.Schema, o *choirv1.TableOffer) string {
	return tablespec.LabelOf(job, tablespec.StatusesOf(o.TableSettings)).StatusConflict(table)
}

// suitsAll reports whether a table's label suits all jobs on that table.
func suitsAll(table *schemas.Schema, offers []*choirv1.TableOffer) bool {
	return !slices.ContainsFunc(offers, func(o *choirv1.TableOffer) bool {
		job, _, err := parse(o)
		return err == nil && job.Name == table.Name && statusConflict(table, job, o) != ""
	})
}

// parse returns the schemas of an offer's job and of its table.
func parse(o *choirv1.TableOffer) (job, table *schemas.Schema, err error) {
	if job, err = schemas.ParseSchema(o.Schema); err != nil {
		return nil, nil, err
	}
	settings, err := tablespec.Parse(o.TableSettings)
	if err != nil {
		return nil, nil, err
	}
	settings.LogPredictions = false // only a table's owner may turn the log on
	table, err = settings.Table(job)
	return job, table, err
}

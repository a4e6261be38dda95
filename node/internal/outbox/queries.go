package outbox

import (
	"maps"
	"slices"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// KindQuery is the Sent.Kind of a response to a query.
const KindQuery = "query"

// queryTTL is how long the node's polls keep reporting a query as finished. It is much longer than
// the query's round.
const queryTTL = time.Hour

// Queries maps the name of each query to the time at which the node accepted the query. The times
// are used to expire old queries. Expiry is needed because each query runs as a separate job, and
// every poll lists the node's finished jobs. That list would otherwise keep growing.
type Queries map[string]time.Time

// Queries returns the queries to which the node has responded.
func (j *Journal) Queries() Queries {
	asked := Queries{}
	for _, s := range j.All() {
		if s.Kind == KindQuery {
			asked[s.Job] = s.Time
		}
	}
	return asked
}

// QueryNames returns the sorted names of the queries to which the node has responded.
func (j *Journal) QueryNames() []string { return slices.Sorted(maps.Keys(j.Queries())) }

// Expire removes the queries that are older than queryTTL from q. It also removes their attempts
// from the list `finished`, and returns the updated list.
func (q Queries) Expire(finished []*choirv1.RoundKey, now time.Time) []*choirv1.RoundKey {
	for name, at := range q {
		if now.Sub(at).Abs() > queryTTL {
			delete(q, name)
			finished = slices.DeleteFunc(finished,
				func(k *choirv1.RoundKey) bool { return k.GetJob() == name })
		}
	}
	return finished
}

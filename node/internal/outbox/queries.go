package outbox

import (
	"maps"
	"slices"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// KindQuery is the Sent.Kind of a response to a query.
const KindQuery = "query"

// queryTTL is how long the node keeps listing a query among the finished jobs in its polls. The
// query's round ends long before this time has passed.
const queryTTL = time.Hour

// Queries maps the name of each query to the time at which the node accepted it. Each query runs as
// a separate job, and the node lists its finished jobs in every poll. The times are used to remove
// old queries from that list, which would otherwise grow to dozens of names.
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

// Expire removes queries older than queryTTL from q and from a list of finished attempts, and
// returns the list.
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

package outbox

import (
	"maps"
	"slices"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// KindQuery is the Sent.Kind of a response to a query.
const KindQuery = "query"

// queryTTL is how long polls keep reporting a query as finished. The query's round ends much
// sooner.
const queryTTL = time.Hour

// Queries maps query names to the times at which the node accepted them, so that old queries can
// expire. Each query is a separate job, and polls list finished jobs. Without expiry, every poll
// would carry dozens of query names.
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

package outbox

import (
	"maps"
	"slices"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// KindQuery is Sent.Kind of the answer to a query.
const KindQuery = "query"

// queryTTL is how long polls name a finished query. Its round ends much sooner.
const queryTTL = time.Hour

// Queries has the times at which a node took up queries, by name. Each query is a job of its own,
// so without forgetting them every idle poll would carry dozens of names.
type Queries map[string]time.Time

// Queries returns the queries that the node has answered.
func (j *Journal) Queries() Queries {
	asked := Queries{}
	for _, s := range j.All() {
		if s.Kind == KindQuery {
			asked[s.Job] = s.Time
		}
	}
	return asked
}

// QueryNames returns the names of the queries that the node has answered.
func (j *Journal) QueryNames() []string { return slices.Sorted(maps.Keys(j.Queries())) }

// Expire forgets old queries, and removes them from a list of finished attempts.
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

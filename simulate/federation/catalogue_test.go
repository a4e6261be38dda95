package federation

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// A catalogue that is too large for a log entry crosses a slow connection only twice in a job of
// many rounds: once as the schema and once in the first model. This holds even if the node restarts
// during the download and again between rounds.
func TestCatalogueIsNotFetchedWithEveryTask(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := shopsWithCatalogue(t, 8192)
		line, size := s.lines[far], len(s.cfg.Schema.Encode())
		line.Set(slowline.Shape{Up: 64, Down: 64, RoundTrip: 100 * time.Millisecond})
		s.submit("job", 4, func(spec *choirv1.JobSpec) { noRelease(spec); spec.Rounds, spec.Protocol = 5, 2 })
		s.until("a download", time.Minute, func() bool { return line.Traffic().Down > size*3/4 })
		s.restart(far, true, 5*time.Second)
		s.until("two rounds", 5*time.Minute, func() bool { return len(s.status(far).Sent) > 2 })
		s.restart(far, true, 5*time.Second)
		s.finish("job", 2)
		got := line.Traffic().Down
		t.Logf("%d bytes for a schema of %d", got, size)
		if got > size*29/10 {
			t.Error("want less than 2.9 times the schema")
		}
		line.Set(slowline.Shape{})
		s.submit("released", 4, func(spec *choirv1.JobSpec) { spec.Protocol = 2 })
		s.finish("released", 2)
		s.serves(far, 1, time.Minute)
		s.recount()
	})
}

func shopsWithCatalogue(t *testing.T, ids int) *shops {
	s := &shops{t: t, lines: map[string]*slowline.Link{}, rng: rand.New(rand.NewPCG(1, 0))}
	schema := visits(t)
	listed := schemas.Column{Name: "card", Kind: schemas.ID, Owner: true, Required: true, Min: 1,
		Max: float64(ids)}
	for i := range ids {
		listed.Categories = append(listed.Categories, fmt.Sprintf("%032d", i))
	}
	schema.Columns = append(schema.Columns, listed)
	rows := func() (out []schemas.Row) {
		for i, row := range noisyRows(s.rng, 20, false) {
			out = append(out, append(row, float64(i+1)))
		}
		return out
	}
	cfg := FederationConfig{Coordinators: 3, Schema: schema, Serve: true,
		Network: NewMemoryNetwork(), Heartbeat: 2 * time.Second, Variant: "float32", tuneNode: s.tune}
	for i := range 2 {
		s.lines[NodeName(i)] = &slowline.Link{}
		cfg.Parts = append(cfg.Parts, datasets.Parts{Train: rows(), Validation: rows(), Held: rows()})
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // let bytes in flight arrive
	s.Federation = start(t, cfg)
	time.Sleep(10 * time.Second)
	return s
}

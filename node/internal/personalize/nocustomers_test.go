package personalize

import (
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/fedtest"
)

func TestErasuresSpareOnlyTheModelsOfDeclaredTables(t *testing.T) {
	tier.Long.Require(t)
	withShop(t, Config{}, func(s *shop) {
		s.add(400)
		s.serve(acceptance.Basis{})
		s.want(time.Second, "trained on 400 rows")
		tables, schema := s.Evaluator.Tables, *s.table.Schema()
		schema.NoCustomers = true
		fedtest.Must(tables.SetSchema("other", &schema))
		for _, declared := range []bool{true, false} {
			schema.NoCustomers = declared
			fedtest.Must(tables.SetSchema(schema.Name, &schema))
			stopped := New(s.Config, s.Deps) // it has loaded no models
			fedtest.Must(stopped.Suspend())
			fedtest.Must(s.Suspend())
			found := fedtest.Must(tables.FindOwner(s.t.Context(), "7", false))
			if err := tables.Erase(s.t.Context(), found); err != nil {
				s.t.Fatal(err)
			}
			served, saved := s.Of(s.release) != nil, len(s.savedFiles()) == 1
			if served != declared || saved != declared {
				s.t.Errorf("noCustomers %v: served %v, saved %v", declared, served, saved)
			}
		}
	})
}

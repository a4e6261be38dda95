package federation

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
)

// Three phones bought item 1 two weeks ago, one of them 300 times. Three bought item 2 years ago.
func TestDevicePopularityIsBoundedAndFollowsTheCalendar(t *testing.T) {
	tier.Long.Require(t)
	schema := (&samples.Purchases{Items: make([]string, 3)}).Schema(2)
	schema.Baskets = true
	withDevices(t, 1, schema, func(f *deviceFleet) {
		now := time.Now()
		for i, orders := range []int64{300, 1, 1, 1, 1, 1} {
			lines := fmt.Sprintf("1,%d,3\n", now.Unix()) // held out
			for k := range orders {
				lines += fmt.Sprintf("1,%d,%d\n", now.AddDate(-2*(i/3), 0, -14).Unix()+k, 1+i/3)
			}
			f.installShopper(lines)
		}
		f.submitFile("job", plainUpdates+"minimum_cohort: 6\nminimum_validation_rows: 3")
		f.visit(f.phones, 6, time.Hour, f.finished("job"))
		f.disconnectAll()
		file, err := f.Blob(f.t.Context(), logged[*audit.Released](f)[0].Variants[0].Blob[:])
		f.must(err)
		m, err := model.DecodeAny(file)
		f.must(err)
		popularity := m.Params[len(m.Params)-8:][:4]
		if want := 528. / (528 + 32); math.Abs(float64(popularity[1])-want) > 1e-6 {
			f.t.Errorf("popularity %v, want %v for item 1", popularity, want)
		}
		f.recount()
	})
}

// ones is a source of examples whose inputs and targets are all 1.
type ones int

func (n ones) Len() int       { return int(n) }
func (ones) Begin(*rand.Rand) {}
func (ones) Read(x, y []float32) error {
	copy(x, slices.Repeat([]float32{1}, len(x)))
	copy(y, x)
	return nil
}

func TestIntakeRejectsUnboundedCountsOfDevices(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	items := (&samples.Purchases{Items: make([]string, 3)}).Schema(2)
	for _, c := range []struct {
		schema                  *schemas.Schema
		recommend, architecture string
	}{{items, "counts", ""}, {items, "both", ""}, {visits(t), "", "trees"}} {
		d := job.Defaults()
		d.Name, d.Model, d.Population, d.Privacy.Updates = "j", "j", "devices", "plain"
		d.Recommend, d.Architecture.Name = c.recommend, c.architecture
		update := func(unbounded bool, rows int, streamed bool) (*fedavg.Update, fedavg.Shape) {
			complete := d.Complete(job.Basis{Schema: c.schema})
			complete.BoundedCounts = complete.BoundedCounts && !unbounded
			spec, err := complete.Spec(c.schema)
			must(err)
			a, err := jobspec.Algorithm(spec)
			must(err)
			client, err := fedavg.NewClient(a)
			must(err)
			w := fedavg.Work{Global: a.Network.Initial(0), Round: 1, Source: ones(rows)}
			if !streamed {
				w.X = slices.Repeat([]float32{1}, rows*a.Network.Inputs())
				w.Y, w.Source = w.X[:rows], nil
			}
			u, err := client.Update(t.Context(), w)
			must(err)
			return u, a.ShapeIn(1)
		}
		want, shape := update(false, job.DeviceWeightCap, false)
		for _, streamed := range []bool{false, true} {
			if got, _ := update(false, 9000, streamed); !reflect.DeepEqual(got.Vectors, want.Vectors) {
				t.Errorf("%+v: rows beyond the cap change the update", c)
			}
		}
		heavy, oldShape := update(true, 9000, false)
		must(heavy.Check(oldShape))
		for _, u := range []*fedavg.Update{want, heavy} {
			for _, u.Sparse = range []bool{true, u.Support != nil} {
				body := (&fedavg.Payload{Update: *u}).Encode()
				_, scanned := shape.Scan(bytes.NewReader(body), int64(len(body)))
				for _, err := range []error{scanned, u.Check(shape)} {
					if u == want {
						must(err)
					} else if !strings.Contains(fmt.Sprint(err), "bound for one device") {
						t.Errorf("%+v: 9,000 rows: %v", c, err)
					}
				}
			}
		}
	}
}

package examples

import (
	"math"
	"reflect"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/model"
	"choir.example/node/store"
)

var rng = protect.Seeded(1, "node")

// privateLesson returns a private job and its noised statistics, computed from all rows at once.
func privateLesson(t *testing.T, table *store.Store, user string) (*lesson, protect.NoisedStats) {
	p, err := protect.Plan(fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 8, User: user,
		SampleRate: .2, Steps: 3}, 1)
	check(t, err)
	l := lessonOf(t, table, fedavg.Settings{Privacy: p,
		Architecture: model.Architecture{Name: model.WideDeepName, Hidden: []int{4}}})
	rows, err := table.PrivateRows(l.Schema)
	check(t, err)
	return l, protect.NoiseRowStats(p, l.Schema, rows, rng)
}

func (l *lesson) privateWork(room int64, e protect.NoisedStats) (*Private, fedavg.Work) {
	rows, err := l.reader(poolOf(room)).Private(l.Privacy, nil)
	check(l.t, err)
	w := fedavg.Work{Global: l.params, Round: 1}
	check(l.t, rows.Train(e, l.Algorithm, l.stats, &w, rng))
	return rows, w
}

// Streaming changes neither the noised statistics nor which rows a step samples.
func TestPrivateRowsStream(t *testing.T) {
	table := sales(t, 3000, 100)
	for _, user := range []string{"", "user"} {
		l, entry := privateLesson(t, table, user)
		whole := l.work(nil, 1)
		entry.ConfigureDPSGD(&whole, l.Algorithm, l.Schema.Users(l.rows(store.Train), user), rng)
		want := l.update(whole).Vectors[0]
		for _, room := range []int64{plenty, 30_000} {
			rows, w := l.privateWork(room, entry)
			if got, err := rows.Enter(rng); err != nil || !reflect.DeepEqual(got, entry) {
				t.Errorf("user %q in %d bytes: entry %v (%v), want %v", user, room, got, err, entry)
			}
			streams, got := w.Private.Draw != nil, l.update(w).Vectors[0]
			if streams != (room != plenty) {
				t.Fatalf("in %d bytes: streams is %v", room, streams)
			}
			for i := range got {
				if d := got[i] - want[i]; !streams && d != 0 || user == "" && max(d, -d) > 1 {
					t.Fatalf("user %q in %d bytes: coordinate %d is %d, want %d", user, room, i,
						got[i], want[i])
				}
			}
		}
	}
}

// Each step samples each user at the job's rate, independently of other steps, and includes all
// rows of a sampled user.
func TestUsersAreSampledWhole(t *testing.T) {
	l, entry := privateLesson(t, sales(t, 3000, 0), "user")
	rows, width := l.rows(store.Train), l.Network.Inputs()
	x, _ := l.stats.Matrix(rows)
	users := map[float32][]float32{} // each user's rows, keyed by the user's first row
	for _, user := range l.Schema.Users(rows, "user") {
		for _, i := range user {
			first := x[int(user[0])*width]
			users[first] = append(users[first], x[int(i)*width])
		}
	}
	const steps = 25
	_, w := l.privateWork(30_000, entry)
	var drawn, again float64
	var last map[float32]bool
	for range steps {
		now := map[float32]bool{}
		check(t, w.Private.Draw(func(x, _ []float32, units [][]int32) {
			for _, unit := range units {
				var got []float32
				for _, i := range unit {
					got = append(got, x[int(i)*width])
				}
				if now[got[0]] || !slices.Equal(got, users[got[0]]) {
					t.Fatalf("a user comes twice, or with rows %v", got)
				}
				now[got[0]], drawn = true, drawn+1
				if last[got[0]] {
					again++
				}
			}
		}))
		last = now
	}
	near := func(what string, got, n, p float64) {
		if math.Abs(got-n*p) > 4*math.Sqrt(n*p*(1-p)) {
			t.Errorf("%s: %v of %v, want a share of %v", what, got, n, p)
		}
	}
	near("users", drawn, float64(steps*len(users)), .2)
	near("users in two steps in a row", again, float64((steps-1)*len(users)), .04)
}

// If a user's rows do not fit in memory, only the first ones are used. There is no error, and other
// users' rows are unaffected.
func TestLargeUserIsCutSilently(t *testing.T) {
	table := purchases(t, 900, 200)
	p := fedavg.Privacy{User: "user", StatisticsNoise: 1}
	r, err := poolOf(20_000).Round(table, table.Schema())
	check(t, err)
	defer r.Close()
	rows, err := r.Private(p, nil)
	check(t, err)
	got, want := map[float64]int{}, map[float64]int{}
	check(t, eachUserWindow(rows.users(1), func(rows []schemas.Row) {
		for _, user := range table.Schema().Users(rows, "user") {
			got[rows[user[0]][0]] = len(user)
		}
	}))
	all, err := table.PrivateRows(table.Schema())
	check(t, err)
	for _, row := range all {
		want[row[0]] = min(want[row[0]]+1, r.MaxRowsPerUser())
	}
	if want[1] >= 200 || !reflect.DeepEqual(got, want) {
		t.Errorf("rows by user: %v, want %v", got, want)
	}
}

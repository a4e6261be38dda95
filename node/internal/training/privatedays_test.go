package training

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/job/protect"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// dailyTrainer is a trainer with a job of one round per day, a window of three days and an epsilon
// of 3.
type dailyTrainer struct {
	*privateTrainer
	rows, rounds int
}

func newDailyTrainer(t *testing.T) *dailyTrainer {
	b := &dailyTrainer{privateTrainer: newPrivateTrainer(t, 1, .5)}
	b.Rand, b.Policy = protect.Seeded(1, b.Name), policy.Rules{Epsilon: 3}
	p, err := b.settings.Privacy, error(nil)
	p.Window, p.NoiseMultiplier = 3, 0
	b.settings.Privacy, err = protect.Plan(p, 3)
	b.ok(err)
	return b
}

func (b *dailyTrainer) addKey() {
	b.ok(b.store.SetSchema(nodetest.ParseSchema(b.t, strings.Replace(
		string(nodetest.Schema(b.t).Encode()), `"columns":[`,
		`"columns":[{"name":"id","kind":"key","key":true},`, 1))))
}

// export imports a cumulative file: all rows so far, and n new ones.
func (b *dailyTrainer) export(n int) {
	b.rows += n
	csv := "id," + nodetest.Header
	for i := range b.rows {
		csv += fmt.Sprintf("r%d,30,%[1]d,red,true,%v\n", i, i%2 == 0)
	}
	storetest.Import(b.t, b.store, store.Train, csv)
}

// on returns the task of a round whose window ends the given number of days from today.
func (b *dailyTrainer) on(round int, days int64) *choirv1.Task {
	t := b.round(uint64(round), 1)
	t.Job.EveryMs, t.Job.EveryRounds, t.Job.Rounds = 24*3600e3, 1, uint64(round+1)
	t.Day = int64(b.today()) + days
	return t
}

func (b *dailyTrainer) next(days int64) *choirv1.Task {
	b.rounds++
	return b.on(b.rounds, days)
}

func TestRoundsReadAndPayOnlyTheirWindow(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newDailyTrainer(t)
		b.refuses(b.on(0, 0), "requires a key")
		b.addKey()
		arrivals := []int{1000, 2000, 0, 0, 0, 0, 500}
		for day, n := range arrivals {
			b.export(n)
			if day == 0 {
				b.do(b.on(0, 0))
			}
			want := 0
			for _, n := range arrivals[max(day-2, 0) : day+1] {
				want += n
			}
			if got := b.do(b.next(0)).Weight; got < int64(want-100) || got > int64(want+100) {
				t.Errorf("day %d: weight %d, want about %d", day, got, want)
			}
			time.Sleep(24 * time.Hour)
			b.restart()
		}
		if s := b.Ledger.Spent(b.Policy); s.Epsilon > 3 || s.Epsilon < 2.99 || s.Days.NewRows != 0 {
			t.Errorf("spent %+v, want just below 3", s)
		}
	})
}

// Charges and declines are the same with and without rows.
func TestEmptyDaysPayAlike(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var stories []string
		for _, rows := range []int{0, 300} {
			b := newDailyTrainer(t)
			b.addKey()
			_, err := b.store.Delete(b.store.List()[0].ID)
			b.ok(err)
			if rows > 0 {
				b.export(rows)
			}
			b.do(b.on(0, 0))
			story := ""
			for range 5 {
				_, err := b.work(t.Context(), b.next(0))
				story += fmt.Sprintln(err, b.Ledger.Spent(b.Policy).Days)
			}
			stories = append(stories, story)
		}
		if stories[0] != stories[1] || strings.Count(stories[0], "<nil> ") != 3 {
			t.Errorf("without rows:\n%swith rows:\n%s", stories[0], stories[1])
		}
	})
}

// Whichever windows a coordinator requests, no day exceeds the epsilon of the job or of the node
// owner.
func TestLyingWindowsPayInFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newDailyTrainer(t)
		b.addKey()
		b.export(100)
		b.Policy = policy.Rules{}
		for _, days := range []int64{2, -9, 1 << 32, -int64(b.today())} {
			b.refuses(b.next(days), "check the clocks of this machine")
		}
		first := bytesOf(b.do(b.on(1, 0)))
		if bytesOf(b.do(b.on(1, 0))) != first { // resending costs nothing
			t.Error("a further attempt sends other numbers")
		}
		b.do(b.on(1, 1)) // different rows, so this is charged
		b.do(b.next(-1))
		for _, days := range []int64{-1, 0, 1} { // all these windows include yesterday
			b.refuses(b.next(days), "another round would exceed the job's epsilon")
		}
		b.do(b.next(-2))
		b.Policy = policy.Rules{Epsilon: 3}
		other := b.next(0)
		other.Job.Name = "other"
		b.refuses(other, "policy allows epsilon 3")
		time.Sleep(3 * 24 * time.Hour)
		other.Day += 4
		b.do(other)
	})
}

// A job without a window is charged to all days, including future ones.
func TestWindowsAddToTheBase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newDailyTrainer(t)
		b.addKey()
		b.export(300)
		daily := b.settings.Privacy
		b.settings.Privacy.Window, b.settings.Privacy.CountNoise = 0, 0
		b.do(b.round(1, 1))
		b.settings.Privacy = daily
		time.Sleep(100 * 24 * time.Hour)
		b.refuses(b.next(0), "policy allows epsilon 3")
	})
}

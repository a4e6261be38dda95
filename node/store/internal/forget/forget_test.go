package forget

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
)

var today = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC).Unix()

// schemaWith returns a schema with the given owner column, a time and a label.
func schemaWith(owner schemas.Column) *schemas.Schema {
	owner.Name, owner.Kind, owner.Owner = "who", schemas.ID, true
	s := &schemas.Schema{Name: "t", Unit: "row", Label: "y",
		Columns: []schemas.Column{owner, {Name: "at", Kind: schemas.Time},
			{Name: "y", Kind: schemas.Boolean}}}
	s.Complete()
	return s
}

func named(t *testing.T, id string) Person {
	t.Helper()
	who, err := Named(id)
	if err != nil {
		t.Fatal(err)
	}
	return who
}

func TestImplausibleTimesCountFromArrival(t *testing.T) {
	times, arrived := TimesOf(schemaWith(schemas.Column{Hashed: true})), today-5*day
	for _, c := range []struct {
		at   float64
		want int64
	}{
		{float64(today - 100*day), today - 100*day},
		{float64(today-100*day) * 1000, today - 100*day},
		{20200304, 1583280000}, // read as a date, not as seconds since 1970
		{float64(arrived + 8*3600), arrived + 8*3600},
		{0, arrived}, {17, arrived}, {46082, arrived}, {-5e9, arrived}, {900_000_000, arrived},
		{float64(arrived + 2*day), arrived}, {1e300, arrived}, {math.NaN(), arrived},
	} {
		if got := times.Born(schemas.Row{1, c.at, 0}, arrived, today); got != c.want {
			t.Errorf("time %v: born at %d, want %d", c.at, got, c.want)
		}
	}
	for at, want := range map[float64]int64{0: today, float64(today - day): today - day} {
		if got := times.Born(schemas.Row{1, at, 0}, 60, today); got != want {
			t.Errorf("time %v, arrived before the clock was set: born at %d, want %d", at, got, want)
		}
	}
}

// running returns a clock after the given number of days of hourly readings. The node's time starts
// at from, and the system clock is behind it by lag.
func running(c Clock, from, lag, days int64) Clock {
	c = c.After(Reading{from, from - lag, 0}, 3*day)
	for now := from + 3600; now <= from+days*day; now += 3600 {
		c = c.After(Reading{now, now - lag, 3600}, 3*day)
	}
	return c
}

func TestOnlyRunningTimeConfirmsAJump(t *testing.T) {
	start := running(Clock{}, today, 0, 0)
	for name, c := range map[string]struct {
		clock Clock
		want  int64 // days after today
	}{
		"running":                   {running(start, today, 0, 10), 10},
		"off for a weekend":         {running(start, today+3*day, 0, 0), 3},
		"ten years ahead":           {running(start, today+3650*day, 0, 30), 30},
		"and corrected":             {running(running(start, today+3650*day, 0, 30), today+30*day, 0, 1), 31},
		"after a holiday":           {running(start, today+14*day, 0, 13), 13},
		"as long again":             {running(start, today+14*day, 0, 14), 28},
		"a jump on the last day":    {running(running(start, today+14*day, 0, 13), today+400*day, 0, 2), 15},
		"told two days more":        {running(start, today+2*day, 2*day, 30), 30},
		"not set after a power cut": {running(start, today-200*day, today-200*day, 5), 0},
		"set back for a moment":     {running(start, today-20*day, 0, 0), 0},
		"set back for good":         {running(start, today-20*day, 0, 2), -18},
	} {
		if got := c.clock.Confirmed - today; got != c.want*day {
			t.Errorf("%s: %.2f days are confirmed, want %d", name, float64(got)/day, c.want)
		}
	}
	if c := running(Clock{}, today, year, 30); c.Confirmed != 0 {
		t.Errorf("a time that the machine never had is confirmed: %+v", c)
	}
}

func TestHoldConfirmsOnlyWhatItHeld(t *testing.T) {
	h, upTo := Hold{}.Release(today, true)
	h.Waited = HoldTime - 1
	if upTo != Never {
		t.Errorf("destroys up to %d at once", upTo)
	}
	if _, upTo := h.Release(today+HoldTime, false); upTo != Never {
		t.Errorf("destroys up to %d before its time", upTo)
	}
	if next, upTo := h.Release(today-day, false); next != (Hold{}) || upTo != today-day {
		t.Errorf("after a correction: %+v, up to %d", next, upTo)
	}
	h.Waited++
	if _, upTo := h.Release(today+80*day, true); upTo != today+HoldTime {
		t.Errorf("after keep was shortened: up to %d, want %d", upTo, today+HoldTime)
	}
}

func TestOneIDFindsAllKindsOfOwnerColumns(t *testing.T) {
	for _, c := range []struct {
		column     schemas.Column
		his, other []float64
	}{
		{schemas.Column{Hashed: true},
			[]float64{schemas.HashOwner("77"), schemas.HashOwner("77.0"), schemas.HashOwner("77,0")},
			[]float64{schemas.HashOwner("770"), schemas.HashOwner("077"), schemas.HashOwner("77.5"), 77}},
		{schemas.Column{Min: 1, Max: 1000}, []float64{77}, []float64{78, 770}},
		{schemas.Column{Categories: []string{"7", "77.0", "u77"}}, []float64{2}, []float64{1, 3}},
	} {
		owners := IdentitiesOf(schemaWith(c.column))
		for _, id := range []string{"77", " 77.0", "77.00"} {
			for i, x := range append(append(c.his, c.other...), math.NaN()) {
				got := owners.Has(schemas.Row{x, 0, 0}, Provenance{}, named(t, id))
				if got != (i < len(c.his)) {
					t.Errorf("%+v: value %v is of %q: %v", c.column, x, id, got)
				}
			}
		}
	}
	if _, err := Named(" "); err == nil {
		t.Error("an empty id is taken")
	}
}

func TestTombstonesOfTwoNodesMerge(t *testing.T) {
	ann, bob := named(t, "ann"), named(t, "bob")
	erase := func(ts Tombstones, who Person, key string) Tombstones {
		ts = ts.Order(who, today, 0, []byte(strings.Repeat(key, 32)))
		return ts.Finish(ts.Orders())
	}
	backup := erase(nil, ann, "a")
	decoded, err := Decode(backup.Encode())
	if err != nil || !reflect.DeepEqual(decoded, backup) {
		t.Fatalf("%v, %v", decoded, err)
	}
	states := func(ts Tombstones) string {
		a, hasAnn := ts.Find(ann)
		b, hasBob := ts.Find(bob)
		return fmt.Sprint(a.State, hasAnn, b.State, hasBob)
	}
	lifted := backup.Lift(ann, Lifted)
	for i, c := range [][2]string{
		{states(erase(nil, bob, "b").Merge(backup)), "1 true 1 true"},
		{states(lifted.Merge(backup)), "3 true 0 false"},
		{states(erase(lifted, ann, "c").Merge(lifted)), "1 true 0 false"},
		{states(erase(backup, bob, "c").NotAppliedTo(backup)), "0 false 1 true"},
		{states(erase(backup, ann, "c").NotAppliedTo(backup)), "1 true 0 false"},
	} {
		if c[0] != c[1] {
			t.Errorf("case %d: %s, want %s", i, c[0], c[1])
		}
	}
	for n := 1; n < len(backup.Encode()); n++ {
		if _, err := Decode(backup.Encode()[:n]); err == nil {
			t.Errorf("the first %d bytes are read", n)
		}
	}
}

// Tombstones store these values, so a change would let erased records return.
func TestValuesOfRecordsNeverChange(t *testing.T) {
	var got []int64
	for _, id := range []schemas.Column{{Name: "id", Key: true}, {Name: "id", Group: true}} {
		s := schemaWith(schemas.Column{Hashed: true})
		s.Columns = append(s.Columns, id)
		s.Complete()
		for _, value := range IdentitiesOf(s).Records(schemas.Row{1, float64(today), 1, 7, 8}, 1) {
			got = append(got, int64(value))
		}
	}
	got = append(got, int64(saleValue(7, 1)))
	want := []int64{-109792197445510064, -1684999775536594944, -12481139189333838,
		-311121509991049472, -230433758311082656, -322289406374792704, -1242352004307824640,
		-532494250584566784, -84963354618876544, -321696415505124672}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("values %#v, want %v", got, want)
	}
}

func TestAnAmbiguousIDMatchesOnlyAsItIsSpelt(t *testing.T) {
	for _, ids := range [][2]string{{"1", "1.000"}, {"1", "1,000"}, {"session:1", "session:1.000"}} {
		for _, value := range named(t, ids[1]) {
			if named(t, ids[0]).Has(value) || !Twins(ids[0]).Has(value) {
				t.Errorf("%s should be a twin of %s", ids[1], ids[0])
			}
		}
	}
	if !named(t, "1000.000").Has(schemas.HashOwner("1000")) ||
		Twins("1000.000").Has(schemas.HashOwner("1")) {
		t.Error("1000.000 can only mean 1000")
	}
}

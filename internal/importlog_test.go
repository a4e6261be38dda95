package internal_test

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/importlog"
)

func onDay(n int) time.Time { return time.Date(2026, 3, 2+n, 22, 40, 0, 0, time.UTC) }

func TestUsualGap(t *testing.T) {
	for _, c := range []struct {
		name string
		days []int
		want int // days
	}{
		{"never", nil, 0},
		{"three days, one of them twice", []int{0, 1, 1, 2}, 0},
		{"daily", []int{0, 1, 2, 3}, 1},
		{"one holiday", []int{0, 1, 2, 12, 13}, 1},
		{"two weekends", []int{3, 4, 7, 8, 9, 10, 11, 14}, 3},
		{"weekly", []int{0, 7, 14, 21}, 7},
		{"eight weeks ago counts", []int{0, 20, 40, 56}, 20},
		{"a day more does not", []int{0, 20, 40, 57}, 0},
		{"after a long pause", []int{0, 1, 2, 3, 400}, 0},
		{"the clock was a month ahead", []int{0, 1, 2, 33, 3}, 1},
	} {
		var r importlog.Record
		for _, day := range c.days {
			r.Arrive(onDay(day))
		}
		if got := r.TypicalGap(); got != time.Duration(c.want)*24*time.Hour {
			t.Errorf("%s: %v, want %d days", c.name, got, c.want)
		}
	}
}

func TestOnlyAFileEndsARefusal(t *testing.T) {
	var r importlog.Record
	r.TakeFile(onDay(0), 7)
	r.Refusal = r.Refuse(onDay(0), importlog.ImportedBefore, "a.csv")
	r.Arrive(onDay(1))
	read, err := importlog.Decode(r.Encode())
	if err != nil || read != r || !read.StillRefused() {
		t.Errorf("%+v, %v; want %+v, still refused", read, err, r)
	}
	r.TakeFile(onDay(1), 8)
	if r.StillRefused() || r.Refusal.Kind != importlog.ImportedBefore {
		t.Errorf("after a file: %+v", r)
	}
}

func TestARefusalKeepsBothEndsOfALongName(t *testing.T) {
	var r importlog.Record
	for day := range 20_000 {
		r.TakeFile(onDay(day), 0xffff)
	}
	name := "orders-" + strings.Repeat("订单", 40) + "-0107.csv"
	r.Refusal = r.Refuse(onDay(0).Add(59*time.Minute), importlog.ImportedBefore, "in/"+name)
	if got := r.Refusal.File; got != "orders-订单订单订单订…订单订单订单-0107.csv" {
		t.Error(got)
	}
	if n := len(r.Encode()); n > 128 {
		t.Errorf("%d bytes", n)
	}
}

func TestARefusalOfVersion6HasItsHour(t *testing.T) {
	var r importlog.Record
	r.Refusal = r.Refuse(onDay(0).Truncate(time.Hour), importlog.BadRows, "")
	encoded := r.Encode()
	read, err := importlog.Decode(encoded[:len(encoded)-2]) // without the last two fields
	if err != nil || read != r {
		t.Errorf("%+v, %v; want %+v", read, err, r)
	}
}

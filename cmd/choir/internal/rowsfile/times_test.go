package rowsfile

import (
	"fmt"
	"strings"
	"testing"
)

// withCells returns a file with the given columns, an amount and a label.
func withCells(header string, cells func(i int) string) []string {
	return all(rows(header+",amount,returned", 200, func(i int) string {
		return fmt.Sprintf("%s,%d,%s", cells(i), i*37%101, cycle("yes no no")(i))
	}))
}

func TestDraftReadsSerialDates(t *testing.T) {
	serial := func(i int) string { return fmt.Sprint(46082 + float64(i)/8) }
	some := func(i int) string { return []string{serial(i), "2026-03-02 10:00"}[i%2] }
	log := func(first int) []string {
		return all(rows("ts,session_id,event_type,sku", 300, func(i int) string {
			return fmt.Sprintf("%d,s%d,view,p%d", first+i, i/5, i%19)
		}))
	}
	checkDrafts(t, map[string]draftCase{
		"by name": {files: withCells("ordered_at", serial),
			want: all("ordered_at, kind: time", "part: hour")},
		"some cells": {files: withCells("ordered_at", some), want: all("ordered_at, kind: time")},
		"by flag": {files: withCells("x", serial), flags: DraftFlags{Time: "x"},
			want: all("x, kind: time")},
		"an amount": {files: withCells("salary", serial), not: all("kind: time")},
		"a log":     {files: log(46082), want: all("ts, kind: time"), not: all("counter")},
		"a counter": {files: log(19900), want: all("ts, kind: time.*counter: true")},
	})
}

func TestADurationIsNeverTheTimeColumn(t *testing.T) {
	minutes := func(each int, seconds string) func(int) string {
		return func(i int) string { return fmt.Sprintf("%d:%02d%s", i*each/60, i*each%60, seconds) }
	}
	const unit = "may start with hours or with minutes"
	checkDrafts(t, map[string]draftCase{
		"by name":  {files: withCells("took", minutes(3, "")), want: all(unit), not: all("kind: time")},
		"by value": {files: withCells("x", minutes(13, "")), want: all(unit), not: all("kind: time")},
		"with seconds": {files: withCells("x", minutes(13, ":00")), want: all("x, .*duration: hours"),
			not: all("kind: time")},
		"a time of day": {files: withCells("x", minutes(3, "")), want: all("x, kind: time")},
		"in a log": {flags: DraftFlags{Session: "a"}, refusal: "no time column",
			files: all(eventLog("time_spent,a,sku", "3|17|8|40 session item"))},
	})
}

func TestDraftJoinsDateAndTime(t *testing.T) {
	split := func(i int) string { return fmt.Sprintf("2026-03-%02d,%02d:15:00", 1+i/24, i%24) }
	twice := func(i int) string { return split(i) + "," + split(i+30) }
	whole := func(i int) string { return strings.Replace(split(i), ",", " ", 1) }
	later := func(i int) string { return split(i + 300) }
	day := func(i int) string { return later(i)[:len("2026-03-01")] }
	var objects string
	for i := range 200 {
		date, clock, _ := strings.Cut(split(i), ",")
		objects += fmt.Sprintf(`{"date":%q,"time":%q,"returned":%v}`+"\n", date, clock, i%3 == 0)
	}
	checkDrafts(t, map[string]draftCase{
		"plain names": {files: withCells("Date,Time", split),
			want: all("Date, kind: time, .*timeOfDay: .Time.", "name: Date_hour")},
		"JSON": {files: all(objects), want: all("timeOfDay: .time.")},
		"two pairs": {files: withCells("order_date,order_time,ship_date,ship_time", twice),
			want: all("order_date, .*timeOfDay: .order_time.", "ship_date, .*timeOfDay: .ship_time.")},
		"Japanese": {files: withCells("注文日,注文時間", split), want: all("timeOfDay: .注文時間.")},
		"other subjects": {files: withCells("signup_date,call_time", split), not: all("timeOfDay"),
			flags: DraftFlags{Time: "signup_date"}},
		"a duration":    {files: withCells("date,time_taken", split), not: all("timeOfDay")},
		"no time word":  {files: withCells("date,prep", split), not: all("timeOfDay")},
		"another event": {files: withCells("date,delivered_time", split), not: all("timeOfDay")},
		"a bare name": {files: withCells("order_date,Uhrzeit,prep",
			func(i int) string { return split(i) + ",00:12:30" }), want: all("timeOfDay: .Uhrzeit.")},
		"two names": {files: append(withCells("Date,Time", split), withCells("Date,Uhrzeit", later)...),
			jointOnly: true, want: all("timeOfDay: .Time, Uhrzeit.", "Date_hour")},
		"a shop with only dates": {files: append(withCells("Date,Time", split), withCells("Date", day)...),
			jointOnly: true, want: all("Date, kind: time", "another file lacks"),
			not: all("timeOfDay", "Date_hour")},
		"ignored": {files: withCells("Date,Time", split), flags: DraftFlags{Ignore: all("Time")},
			not: all("timeOfDay")},
		"one shop of two": {files: append(withCells("Date", whole), withCells("Date,Time", split)...),
			jointOnly: true, want: all("timeOfDay: .Time.")},
	})
}

func TestDraftAsksAboutALoneBackgroundDate(t *testing.T) {
	day := func(i int) string { return fmt.Sprintf("2024-%02d-%02d", 1+i%12, 1+i%28) }
	lone := withCells("member_since", day)
	both := withCells("member_since,ordered_at", func(i int) string { return day(i) + ",2026" + day(i)[4:] })
	checkDrafts(t, map[string]draftCase{
		"alone": {files: lone, refusal: `column member_since: .*\n.*--time member_since.*--ignore member_since`},
		"confirmed": {files: lone, flags: DraftFlags{Time: "member_since"},
			want: all("member_since, kind: time")},
		"ignored":           {files: lone, flags: DraftFlags{Ignore: all("member_since")}, not: all("kind: time")},
		"with another date": {files: both, want: all("ordered_at, kind: time")},
	})
}

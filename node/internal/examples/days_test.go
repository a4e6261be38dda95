package examples

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/dp"
)

const visitsSchema = `{"name":"visits","unit":"visit","label":"y","columns":[
	{"name":"n","kind":"numeric","min":0,"max":1000,"key":true},
	{"name":"user","kind":"id","min":1,"max":9,"owner":true,"required":true},
	{"name":"item","kind":"id","min":1,"max":1000},
	{"name":"seen","kind":"sequence","length":8,"max":1000,"of":"item","by":"user"},
	{"name":"y","kind":"boolean","required":true}]}`

// unitsOf returns the privacy units of the last three of four days, with their histories. Three
// users visit twice a day, except on the day leftOut.
func unitsOf(t *testing.T, leftOut int, room int64) (units []string) {
	table, schema := storetest.Open(t, t.TempDir()), nodetest.ParseSchema(t, visitsSchema)
	check(t, table.SetSchema(schema))
	csv := "n,user,item,y\n"
	for day := range 4 {
		time.Sleep(24 * time.Hour)
		for n := 6 * day; n < 6*day+6 && day != leftOut; n++ {
			csv += fmt.Sprintf("%d,%d,%d,true\n", n, 1+n%3, 1+n)
		}
		storetest.Import(t, table, store.Train, csv) // the file repeats all earlier days
	}
	r, err := poolOf(room).Round(table, schema.WithoutKeys())
	check(t, err)
	defer r.Close()
	today := dp.DayOf(time.Now())
	p, err := r.Private(fedavg.Privacy{User: "user"},
		protect.DayIndexOf(dp.Window{From: today - 2, To: today + 1}))
	check(t, err)
	check(t, eachUserWindow(p.users(1), func(rows []schemas.Row) {
		for _, unit := range p.schema.Users(rows, "user") {
			text := ""
			for _, i := range unit {
				text += fmt.Sprint(rows[i])
			}
			units = append(units, text)
		}
	}))
	slices.Sort(units)
	return units
}

// Each day of a user is a separate privacy unit: removing one day leaves all other units unchanged.
func TestUsersAreClippedByDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := unitsOf(t, -1, plenty)
		if len(all) != 9 {
			t.Fatalf("want 3 users on 3 days: %q", all)
		}
		if streamed := unitsOf(t, -1, 4000); !reflect.DeepEqual(streamed, all) {
			t.Errorf("in little memory: %q, want %q", streamed, all)
		}
		fewer := unitsOf(t, 2, plenty)
		if len(fewer) != 6 || slices.ContainsFunc(fewer,
			func(unit string) bool { return !slices.Contains(all, unit) }) {
			t.Errorf("without a day: %q, want six of %q", fewer, all)
		}
	})
}

package nodetest

import (
	"encoding/json"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// PaymentHistory is the history setting in the JSON of Payments.
const PaymentHistory = `"history":{"by":["terminal"],"horizon":"1d","step":"1d"},`

// Payments returns a table's schema with history, after replacing pairs of strings in its JSON.
// Without PaymentHistory, the terminal is ignored.
func Payments(t testing.TB, edits ...string) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{}
	err := json.Unmarshal([]byte(strings.NewReplacer(edits...).Replace(`{"name":"payments",
		"unit":"row","label":"y","grow":true,`+PaymentHistory+`"ignore":["terminal"],"columns":[
		{"name":"n","kind":"numeric","max":9999},{"name":"customer","owner":true,"required":true},
		{"name":"at","kind":"time"},{"name":"y","kind":"boolean"}]}`)), s)
	if err != nil {
		t.Fatal(err)
	}
	s.Complete()
	return ParseSchema(t, string(s.Encode()))
}

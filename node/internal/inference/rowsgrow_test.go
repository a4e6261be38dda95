package inference

import (
	"errors"
	"testing"

	"choir.example/internal/data/growth"
	"choir.example/node/internal/nodetest"
)

func TestRowsGrowATable(t *testing.T) {
	const columns = `"unit":"row","label":"y","columns":[{"name":"y","kind":"boolean"},
		{"name":"kind","kind":"category","categories":["shoes"],"aliases":["type"]},
		{"name":"n","kind":"numeric","max":7}]}`
	s := bareServer(t)
	withTables(t, s, t.TempDir(), nodetest.ParseSchema(t, `{"name":"strict",`+columns),
		nodetest.ParseSchema(t, `{"name":"shop","grow":true,`+columns))
	const rows = `[{"type":"skis","n":8,"y":true,"coupon":1},{"kind":"hats","n":1,"y":null}]`
	wantRows(t, s, "shop/rows", "", rows, 200,
		`"skipped":{"rows":0,"no_outcome":1,"further_columns":["coupon"]},"grown":[`+
			`{"column":"kind","added":1,"first":["skis"]},{"column":"n","was":[0,7],"range":[0,9]}]`)
	wantRows(t, s, "strict/rows", "", rows, 400, "with grow: true")
	wantRows(t, s, "strict/rows", "", `{"type":"shoes","y":true}`, 200, `"added":1`)
	for _, path := range []string{"shop/rows", "strict/rows"} {
		wantRows(t, s, path, "", `{"kind":"shoes","count":1,"y":true}`, 400, `aliases: [\"count\"]`)
	}
	if err := newErrorReply(growth.ErrStrict).Err(); !errors.Is(err, growth.ErrStrict) {
		t.Errorf("the control socket loses the cure: %v", err)
	}
}

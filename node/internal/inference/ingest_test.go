package inference

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// wantRows sends a batch, and checks the response's status code and that it contains text.
func wantRows(t *testing.T, s *Server, path, key, body string, code int, text string) {
	t.Helper()
	w := ask(s.handler(), "POST", "/v2/tables/"+path, body, func(r *http.Request) {
		s.token.show(r)
		r.Header.Set("Idempotency-Key", key)
	})
	if w.Code != code || !strings.Contains(w.Body.String(), text) {
		t.Errorf("%s %.60q: %d %s, want %d %s", path, body, w.Code, w.Body, code, text)
	}
}

// withTables gives a server tables in place of its store.
func withTables(t testing.TB, s *Server, dir string, schemas ...*schemas.Schema) {
	t.Helper()
	s.deps.Store, s.deps.Tables = nil, storetest.Tables(t, dir)
	s.token = "0123456789abcdef0123456789abcdef"
	for _, schema := range schemas {
		if _, err := s.deps.Tables.SetSchema(schema.Name, schema); err != nil {
			t.Fatal(err)
		}
	}
}

func withKey(schema *schemas.Schema) *schemas.Schema {
	keyed := *schema
	keyed.Columns = append(keyed.Columns[:len(keyed.Columns):len(keyed.Columns)],
		schemas.Column{Name: "id", Kind: schemas.Key, Key: true})
	return &keyed
}

func TestRowsAreStoredWholeAndOnce(t *testing.T) {
	s, dir, keyed := bareServer(t), t.TempDir(), withKey(nodetest.Schema(t))
	keyed.Name = "a/b"
	withTables(t, s, dir, nodetest.Schema(t), keyed)
	const one, rows = `{"income":5,"y":true}` + "\n", "toy/rows?part=train"
	if w := ask(s.handler(), "POST", "/v2/tables/toy/rows", one, nil); w.Code != 401 {
		t.Errorf("without the token: %d", w.Code)
	}
	for _, c := range []struct {
		path, key, body string
		code            int
		text            string
	}{
		{rows, "", "income;y;age;colour;member\n1,5;1;;;\n", 400,
			`"hint":"for a decimal comma, add ?numbers=1249,5"`},
		{rows, "", nodetest.CSV(3), 200, `{"table":"toy","added":3,`},
		{rows, "", one, 200, `"added":1,`},
		{rows, "", one, 200, `"added":0,"replaced":0,"unchanged":0,"already":true`},
		{rows, "k", one, 200, `"added":1,`},
		{rows, "k", one + one, 422, "KEY_REUSED"},
		{rows, "", one + `{"income":5,"colour":"pink","y":true}`, 400, `"line":2,"hint":"correct`},
		{rows + "&numbers=1249,5", "", "income;y;age;colour;member\n1,5;1;;;\n", 200, `"added":1,`},
		{rows + "&skip_bad=1", "", one, 400, "unknown"},
		{"toy/rows?part=test", "", one, 400, "test"},
		{rows, "", "", 400, `"error"`},
		{rows, "", "\x1f\x8b\x08", 400, "Content-Encoding"},
		{rows, "", strings.Repeat(one, 10_001), 413, "accepts at most 10000 per batch"},
		{"tay/rows", "", one, 404, "available tables: a/b, toy"},
		{"a%2Fb/rows", "", `[{"id":1,"income":5,"y":1},{"id":2,"income":5,"y":1}]`, 200, `"added":2,`},
		{"a%2Fb/rows", "", `[{"id":1,"income":5,"y":1},{"id":2,"income":6,"y":1}]`, 200,
			`"added":0,"replaced":1,"unchanged":1`},
		{"a%2Fb/rows", "", `[{"id":3,"income":5,"y":1},{"id":3,"income":6,"y":1}]`, 400, "key"},
	} {
		wantRows(t, s, c.path, c.key, c.body, c.code, c.text)
	}
	// Simulate a kill right after the response: a copy of the files must contain the rows and
	// recognise the batches as already imported.
	withTables(t, s, nodetest.CopyFiles(t, dir, t.TempDir()))
	wantRows(t, s, rows, "k", one, 200, `"already":true`)
	all := s.deps.Tables.List()
	if all[0].Rows[store.Train]+all[0].Rows[store.Validation] != 2 || all[1].Rows[store.Train] != 6 {
		t.Errorf("stored are %v", all)
	}
}

// Histories reflect added and replaced rows without reloading the table. A write in progress does
// not block requests.
func TestHistoriesFollowRows(t *testing.T) {
	s := shopServer(t)
	m := s.models()["toy"]
	withTables(t, s, t.TempDir(), nodetest.Schema(t), withKey(m.model.Schema))
	rows := m.model.Schema.Name + "/rows"
	wantItems(t, s, askCustomer+"}", `"a"`)
	read := m.histories.holdings
	for _, c := range []struct{ row, next string }{{"1,7,1,b", `"c"`}, {"2,7,2,d", `"e"`},
		{"2,7,2,c", `"d"`}} {
		wantRows(t, s, rows, "", fmt.Sprintln("id,customer,order,item\n"+c.row), 200, "")
		wantRows(t, s, "toy/rows", c.row, nodetest.CSV(1), 200, `"added":1`)
		wantItems(t, s, askCustomer+"}", c.next)
	}
	done := s.tableLockOf(m.model.Schema).lockForWrite()
	storetest.Import(t, m.histories.table, store.Train, "id,customer,order,item\n3,7,3,d\n")
	wantItems(t, s, askCustomer+"}", `"d"`)
	if m.histories.holdings != read {
		t.Error("the table was read again")
	}
	done()
	wantItems(t, s, askCustomer+"}", `"e"`)

	id := regexp.MustCompile(`prediction_id":"(\w+)`).FindStringSubmatch(
		ask(s.handler(), "POST", inferPath, askCustomer+"}", nil).Body.String())[1]
	if _, err := s.DropTable(m.model.Schema.Name); err != nil {
		t.Fatal(err)
	}
	wantItems(t, s, askCustomer+"}", `"a"`)
	_, err := s.addFeedback(Feedback{PredictionID: id, Outcome: "a"})
	nodetest.WantError(t, err, "not in the cache")
}

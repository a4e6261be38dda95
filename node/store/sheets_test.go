package store

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/usererr"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// sheet holds visits with the given ids. They are dated 05/04/2026, or 04/04/2026 for ids of 50 and
// above.
type sheet struct {
	name string
	ids  []int
}

// workbook returns a workbook in which only the first sheet is visible.
func workbook(t *testing.T, sheets ...sheet) []byte {
	row := func(cells ...string) string {
		const open, end = `<c t="inlineStr"><is><t>`, `</t></is></c>`
		return "<row>" + open + strings.Join(cells, end+open) + end + "</row>"
	}
	var book bytes.Buffer
	z := zip.NewWriter(&book)
	add := func(name, text string) {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name})
		must(t, err)
		fmt.Fprint(w, text)
	}
	var list, links, state string
	for i, s := range sheets {
		list += fmt.Sprintf(`<sheet name=%q r:id="%d" state=%q/>`, s.name, i, state)
		links += fmt.Sprintf(`<R Id="%d" Type="/worksheet" Target="%[1]d.xml"/>`, i)
		state = "hidden"
		rows := ""
		for _, id := range s.ids {
			rows += row(fmt.Sprint(id), []string{"05/04/2026", "04/04/2026"}[id/50], "1")
		}
		if rows != "" {
			rows = row("id", "at", "y") + rows
		}
		add(fmt.Sprintf("xl/%d.xml", i), "<worksheet><sheetData>"+rows+"</sheetData></worksheet>")
	}
	add("xl/workbook.xml", "<workbook><sheets>"+list+"</sheets></workbook>")
	add("xl/_rels/workbook.xml.rels", "<r>"+links+"</r>")
	must(t, z.Close())
	return book.Bytes()
}

var fourSheets = []sheet{
	{"a", []int{1, 2, 3}}, {"b", []int{4, 5}}, {"all", []int{1, 2, 3, 4, 5}}, {"c", []int{6}},
}

// sheetTable is a table into which one workbook is imported.
type sheetTable struct {
	*Store
	t    *testing.T
	book []byte
	src  Source
}

func newSheetTable(t *testing.T, sheets []sheet, keys ...string) *sheetTable {
	return &sheetTable{Store: visitTable(t, keys...), t: t, book: workbook(t, sheets...),
		src: Source{Name: "w.xlsx", Part: Train, CSV: dayFirst, Exports: ExportsOrders}}
}

func (s *sheetTable) try(name string) (Imported, error) {
	src := s.src
	src.CSV.Sheet = name
	return s.Import(s.t.Context(), bytes.NewReader(s.book), src)
}

// want imports a sheet, and checks the number of stored rows and the import's message.
func (s *sheetTable) want(name string, rows int, says string) Imported {
	s.t.Helper()
	done, err := s.try(name)
	must(s.t, err)
	said := fmt.Sprint(done, done.Skipped.Warnings)
	if got := s.stored(); got != rows || !strings.Contains(said, says) {
		s.t.Fatalf("after sheet %q the table has %d rows, want %d and %q: %s", name, got, rows,
			says, said)
	}
	return done
}

func (s *sheetTable) stored() int {
	rows, err := s.RowsAs(s.Schema(), Train)
	must(s.t, err)
	return len(rows)
}

// forgetSheets makes the imports look like those of an earlier version, which recorded neither the
// sheet nor the format options.
func (s *sheetTable) forgetSheets() {
	tx, err := s.table.Edit(s.t.Context())
	must(s.t, err)
	defer tx.Abort()
	for _, r := range s.List() {
		tx.EditImport(r.ID).ReadSettings = engine.ReadSettings{}
	}
	must(s.t, tx.Commit())
}

var deleteCure = regexp.MustCompile(`choir data delete (\w+)`)

func (s *sheetTable) deleteAsTold(err error) {
	var hinted *usererr.Hinted
	if !errors.As(err, &hinted) {
		s.t.Fatalf("no hint: %v", err)
	}
	s.t.Helper()
	id := deleteCure.FindStringSubmatch(hinted.Hint)
	if id == nil {
		s.t.Fatalf("no import to delete is named: %v", err)
	}
	_, err = s.Delete(id[1])
	must(s.t, err)
}

// After each import the table has the rows of all sheets so far, each once.
func TestEachSheetOfAWorkbookIsImportedOnce(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	ids := map[string][]int{"": fourSheets[0].ids}
	for _, s := range fourSheets {
		ids[s.name] = s.ids
	}
	choices := slices.Sorted(maps.Keys(ids))
	run := func(s *sheetTable, earlier bool, order ...string) {
		want := map[int]bool{}
		for i, name := range slices.Concat(order, order) {
			before := len(want)
			for _, id := range ids[name] {
				want[id] = true
			}
			done, err := s.try(name)
			if err != nil || s.stored() != len(want) || done.Added != len(want)-before {
				s.t.Fatalf("%q, import %d: %v, %v; %d rows, want %d", order, i, done, err,
					s.stored(), len(want))
			}
			if earlier && i == 0 {
				s.forgetSheets()
			}
		}
		for _, r := range s.List() {
			_, err := s.Delete(r.ID)
			must(s.t, err)
		}
	}
	for _, keys := range [][]string{nil, {"id"}} {
		for _, earlier := range []bool{false, true} {
			s := newSheetTable(t, fourSheets, keys...)
			for _, first := range choices {
				for _, second := range choices {
					for _, third := range choices {
						run(s, earlier, first, second, third)
					}
				}
			}
		}
	}
}

func TestAKnownWorkbookIsOpenedToFindItsSheet(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, fourSheets)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(s.book)
	must(t, errors.Join(err, z.Close()))
	s.book = packed.Bytes()
	s.want("c", 1, "1 row added")
	s.want("", 4, "3 rows added")
	s.want("A", 4, "already")
	_, err = s.try("d")
	nodetest.WantError(t, err, `no sheet "d"`)
}

func TestTheSheetsOfOneDayNeedADeclaration(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, []sheet{{"a", []int{1, 2, 1, 1, 2}}, {"b", []int{2, 2, 1}}})
	s.src.Exports = ""
	s.want("a", 5, "")
	if _, err := s.try("b"); !errors.Is(err, ErrUndeclared) {
		t.Errorf("a second sheet: %v", err)
	}
	s.src.Exports = ExportsRows
	s.want("b", 8, "3 rows added")
	s.want("b", 8, "already")
	s.want("a", 8, "already")
}

func TestASheetThatIsReadDifferentlyDoesNotCountTwice(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{nil, {"id", "at"}} {
		s := newSheetTable(t, fourSheets, keys...)
		s.src.CSV = monthFirst
		s.want("", 3, "")
		s.src.CSV = dayFirst
		_, err := s.try("a")
		s.deleteAsTold(err)
		s.want("a", 3, "3 rows added")
	}
}

func TestADamagedSheetGetsItsRowsBackOnce(t *testing.T) {
	t.Parallel()
	damaged := func() *sheetTable {
		f := newForgetful(t)
		s := newSheetTable(t, fourSheets)
		must(t, f.Main().SetSchema(s.Schema()))
		s.Store = f.Main()
		s.want("a", 3, "")
		flipBlock(t, s.Store, 0)
		f.repaired()
		s.Store = f.Main()
		return s
	}
	s := damaged()
	s.want("a", 3, "import "+s.List()[0].ID+": 3 rows added")
	s = damaged()
	s.want("all", 5, "5 rows added")
	s.want("a", 5, "already")
}

func TestSharedRowsGetTheirOwners(t *testing.T) {
	t.Parallel()
	s := newSheetTable(t, fourSheets)
	s.Store = openTestStore(t, t.TempDir())
	schema := &schemas.Schema{Name: "v", Unit: "row", Label: "y", Grow: true,
		Columns: []schemas.Column{
			{Name: "y", Kind: schemas.Boolean}, {Name: "at", Kind: schemas.Time},
			{Name: "hour", Part: schemas.PartHour, Of: "at"}}}
	schema.Complete()
	must(t, s.SetSchema(schema))
	s.want("a", 3, "")
	s.forgetSheets()
	owned := *schema
	owned.Columns = append(schema.Columns[:3:3], schemas.Column{Name: "id", Owner: true})
	owned.Complete()
	must(t, s.SetSchema(&owned))
	s.want("all", 5, "2 rows added, 3 replaced")
	s.want("all", 5, "already")
}

// visitTable returns a table with a growing schema, a time column and the given key columns.
func visitTable(t *testing.T, keys ...string) *Store {
	t.Helper()
	schema := &schemas.Schema{Name: "visits", Unit: "row", Label: "y", Grow: true,
		Columns: []schemas.Column{
			{Name: "id", Kind: schemas.Numeric, Max: 99}, {Name: "at", Kind: schemas.Time},
			{Name: "hour", Part: schemas.PartHour, Of: "at"}, {Name: "y", Kind: schemas.Boolean}}}
	for _, key := range keys {
		if key == "id" {
			schema.Columns[0] = schemas.Column{Name: "id", Key: true}
		} else {
			schema.Columns[1].Key = true
		}
	}
	schema.Complete()
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(schema))
	return s
}

var (
	dayFirst   = readers.CSV{Dates: schemas.DatesDayFirst}
	monthFirst = readers.CSV{Dates: schemas.DatesMonthFirst}
)

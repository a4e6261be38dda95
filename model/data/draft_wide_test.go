package data

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// No file has a sound row, so a draft that read on would end with another error.
func TestADraftRefusesTooManyColumnsFromTheHeader(t *testing.T) {
	each := func(pattern, between string) string {
		names := make([]string, schemas.MaxColumns+1)
		for i := range names {
			names[i] = fmt.Sprintf(pattern, i)
		}
		return strings.Join(names, between)
	}
	cells := each(`<c t="inlineStr"><is><t>x%d</t></is></c>`, "")
	for name, file := range map[string][]byte{
		"wide.csv":   []byte(each("x%d", ",") + "\n"),
		"wide.jsonl": []byte("{" + each(`"x%d":1`, ",") + "}\n"),
		"wide.xlsx":  workbook(t, zip.Store, "<row>"+cells+"</row>", "", ""),
	} {
		_, err := Format("").Draft(bytes.NewReader(file), name, CSV{SkipBad: 10})
		if !errors.Is(err, errTooWide) || !strings.HasPrefix(err.Error(), name+":1: ") {
			t.Errorf("%s: %.200v", name, err)
		}
	}

	// The error suggests a schema that picks some columns.
	s := schemaOf(t, `{"name":"w","unit":"row","label":"x1","grow":true,"columns":[
		{"name":"x7","kind":"numeric","max":9999},{"name":"x1","kind":"boolean"}]}`)
	rows, err := rowsOf(strings.NewReader(each("x%d", ",")+"\n"+each("%d", ",")+"\n"), s, CSV{})
	if err != nil || fmt.Sprint(rows) != "[[7 1]]" {
		t.Errorf("got %v, %v", rows, err)
	}
}

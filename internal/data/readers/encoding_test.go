package readers_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// A file is read with its encoding, whether a flag or its table names it, and is refused without.
func TestWebEncodings(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"y","columns":[
		{"name":"x","kind":"id","hashed":true,"min":1,"max":1000000},{"name":"y","kind":"boolean"}]}`)
	for _, c := range []struct {
		in                  encoding.Encoding
		flag, saved, values string
	}{
		{charmap.Windows1252, "latin1", "windows-1252", "Köln/l’été/5 €"},
		{charmap.Windows1250, "windows-1250", "windows-1250", "Białystok"},
		{charmap.Windows1251, "cp1251", "windows-1251", "цена/товары"},
		{simplifiedchinese.GBK, "gbk", "gbk", "是/否/是/否"},
		{simplifiedchinese.GBK, "gb2312", "gbk", "女装/女装/女装/女装"},
		{simplifiedchinese.GB18030, "gb18030", "gbk", "味道很好😀/送餐太慢/𠮷野家"},
		{traditionalchinese.Big5, "big5", "big5", "台北/台中/台南"},
		{japanese.ShiftJIS, "Shift-JIS", "shift_jis", "いつ発送されますか/東京都/表示/ｶﾒﾗ"},
		{japanese.ShiftJIS, "CP932", "shift_jis", "①/髙島屋"},
		{japanese.EUCJP, "euc-jp", "euc-jp", "返品したいです"},
		{japanese.ISO2022JP, "iso-2022-jp", "iso-2022-jp", "返品したいです"},
		{korean.EUCKR, "euc-kr", "euc-kr", "환불하고 싶습니다"},
	} {
		for _, before := range []int{0, parse.BufferSize / 100} {
			text := "x,y\n" + strings.Repeat(strings.Repeat("a", 100)+",0\n", before) +
				strings.ReplaceAll(c.values, "/", ",1\n") + ",1\n"
			want, _, _ := datatest.ReadAll(s, text)
			file := encodedAs(t, c.in.NewEncoder(), text)
			first, err := readers.CSV{Encoding: c.flag, Earlier: &dialects.Dialect{}}.Read(
				strings.NewReader(file), "f", s, func(int, schemas.Row) error { return nil })
			if err != nil || first.Dialect.Encoding != c.saved {
				t.Fatalf("%s: saved [%v], %v", c.flag, first.Dialect, err)
			}
			for _, how := range []readers.CSV{{Encoding: c.flag}, {Earlier: first.Dialect}} {
				got, err := datatest.RowsOf(strings.NewReader(file), s, how)
				alsoUTF8 := how.Encoding == "" && strings.HasPrefix(c.values, "女装")
				if alsoUTF8 && !errors.Is(err, validate.ErrEncoding) ||
					!alsoUTF8 && (err != nil || !slices.EqualFunc(got, want, datatest.Equal)) {
					t.Errorf("%s in %s with --encoding %q is misread: %v", c.values, c.saved,
						how.Encoding, err)
				}
			}
			// A later UTF-8 file is read rightly, at least with the flag that its refusal names.
			how := readers.CSV{Earlier: first.Dialect}
			got, err := datatest.RowsOf(strings.NewReader(text), s, how)
			_, oneByte := c.in.(*charmap.Charmap)
			if !oneByte && strings.Contains(fmt.Sprint(err), "--encoding utf-8") {
				how.Encoding = dialects.EncodingUTF8
				got, err = datatest.RowsOf(strings.NewReader(text), s, how)
			}
			if err != nil || !slices.EqualFunc(got, want, datatest.Equal) {
				t.Errorf("%s in UTF-8 after %s is misread: %v", c.values, c.saved, err)
			}
			if utf8.ValidString(file) {
				continue
			}
			_, _, imported := datatest.ReadAll(s, file)
			_, drafted := infer.FromFile(readers.Format(""), strings.NewReader(file), "f",
				readers.CSV{}, infer.DraftOptions{})
			if !errors.Is(imported, validate.ErrEncoding) || !errors.Is(drafted, validate.ErrEncoding) {
				t.Errorf("%s in %s without a flag: %v; draft: %v", c.values, c.saved, imported, drafted)
			}
		}
	}
}

func TestDoubtfulEncodingsAreRefused(t *testing.T) {
	const column = `{"name":"x","kind":"id","hashed":true,"min":1,"max":99}`
	_, err := datatest.ReadColumn(t, column, readers.CSV{Encoding: dialects.EncodingWindows}, "Köln")
	if !strings.Contains(fmt.Sprint(err), "omit --encoding") {
		t.Errorf("UTF-8 that is declared as windows-1252: %v", err)
	}
	for _, name := range []string{"klingon", "iso-2022-kr"} {
		_, err := datatest.ReadColumn(t, column, readers.CSV{Encoding: name}, "a")
		if err == nil || !strings.Contains(err.Error(), "expected a web encoding") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestBytesThatAnEncodingLacks(t *testing.T) {
	const column = `{"name":"x","kind":"id","hashed":true,"min":1,"max":99}`
	good := encodedAs(t, simplifiedchinese.GBK.NewEncoder(), "这双鞋什么时候发货")
	for _, how := range []readers.CSV{{}, {Encoding: dialects.EncodingGBK}} {
		if _, err := datatest.ReadColumn(t, column, how, good, good[:5]); !errors.Is(err,
			validate.ErrEncoding) {
			t.Errorf("half a character with %q: %v", how.Encoding, err)
		}
	}
	header := encodedAs(t, traditionalchinese.Big5.NewEncoder(), "問題,意圖\n")
	if _, _, err := datatest.ReadAll(datatest.SchemaOf(t, salesSchema), header); !errors.Is(err,
		validate.ErrEncoding) {
		t.Errorf("in the header: %v", err)
	}
}

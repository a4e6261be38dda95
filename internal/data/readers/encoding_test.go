package readers_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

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
	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
)

// With any encoding setting, a text is either read correctly or rejected, and the error never
// suggests a wrong setting.
func TestNoAdviceGarblesText(t *testing.T) {
	tier.Long.Require(t)
	s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"y","columns":[
		{"name":"x","kind":"id","hashed":true,"min":1,"max":1000000},{"name":"y","kind":"boolean"}]}`)
	for _, c := range []struct {
		in     encoding.Encoding
		right  string // the correct setting; empty if there is none
		values string
	}{
		{encoding.Nop, dialects.EncodingUTF8, "Köln/Zürich"},
		{encoding.Nop, dialects.EncodingUTF8, "北京/上海/退款"},
		{charmap.Windows1252, dialects.EncodingWindows, "Köln/Größe/süß"},
		{charmap.Windows1252, dialects.EncodingWindows, "ação/informações/à vista/1ª/São João"},
		{charmap.Windows1252, dialects.EncodingWindows, "l’été/« très »/5 €/20 °C/“Hyvää päivää”"},
		{charmap.Windows1252, dialects.EncodingWindows, "•soft •warm/•cheap…or 50¢/99¢/£5"},
		{simplifiedchinese.GBK, dialects.EncodingGBK, "这双鞋什么时候发货/想申请退款"},
		{simplifiedchinese.GBK, dialects.EncodingGBK, "是/否/是/否"},
		{simplifiedchinese.GB18030, dialects.EncodingGBK, "味道很好😀/送餐太慢/𠮷野家"},
		{traditionalchinese.Big5, "", "這雙鞋什麼時候發貨/台北市中山區/可以退款嗎"},
		{traditionalchinese.Big5, "", "台北/台中/台南"},
		{traditionalchinese.Big5, "", "是/否/男/女"},
		{japanese.ShiftJIS, "", "いつ発送されますか/東京都"},
		{japanese.ShiftJIS, "", "カメラ/テレビ/パソコン"},
		{japanese.EUCJP, "", "この商品はいつ発送されますか/返品したいです"},
		{korean.EUCKR, "", "이 신발은 언제 배송되나요/환불하고 싶습니다"},
	} {
		for _, before := range []int{0, parse.BufferSize / 100} {
			text := "x,y\n" + strings.Repeat(strings.Repeat("a", 100)+",0\n", before) +
				strings.ReplaceAll(c.values, "/", ",1\n") + ",1\n"
			want, _, _ := datatest.ReadAll(s, text)
			file := encodedAs(t, c.in.NewEncoder(), text)
			for _, given := range []string{"", dialects.EncodingUTF8, dialects.EncodingUTF16,
				dialects.EncodingWindows, dialects.EncodingGBK} {
				got, err := datatest.RowsOf(strings.NewReader(file), s,
					readers.CSV{Encoding: given})
				if err == nil {
					if !slices.EqualFunc(got, want, datatest.Equal) {
						t.Errorf("%s in %v is garbled as %q", c.values, c.in, given)
					}
					continue
				}
				_, advice, _ := strings.Cut(err.Error(), "so use --encoding ")
				advice = strings.TrimSuffix(advice, " reads")
				if !errors.Is(err, validate.ErrEncoding) || given == c.right && given != "" ||
					advice != "" && advice != c.right || given == "" && advice != c.right {
					t.Errorf("%s in %v as %q: %v", c.values, c.in, given, err)
				}
			}
			d, err := infer.FromFile(readers.Format(""), strings.NewReader(file), "f",
				readers.CSV{}, infer.DraftOptions{})
			if c.right == "" && !errors.Is(err, validate.ErrEncoding) ||
				d != nil && d.How.Encoding != "" && d.How.Encoding != c.right {
				t.Errorf("%s in %v: draft %v, %v", c.values, c.in, d, err)
			}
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

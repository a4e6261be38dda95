package parse

import (
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"

	"choir.example/internal/data/dialects"
)

func TestEncodingSettingSpoilsNoFile(t *testing.T) {
	for _, c := range [][2]string{
		{dialects.EncodingWindows, "\ufeffKö"}, {dialects.EncodingWindows, "\xff\xfeK\x00\xf6\x00"},
		{dialects.EncodingWindows, "K\xf6"}, {dialects.EncodingUTF16, "\ufeffKö"},
		{dialects.EncodingUTF16, "\x00K\x00\xf6"}, {dialects.EncodingUTF16, "K\x00\xf6\x00"},
	} {
		r, err := Parser{Config: Config{Encoding: c[0]}}.OpenText(strings.NewReader(c[1]), "f")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != "Kö" {
			t.Errorf("%q: %q, %v", c, got, err)
		}
	}
}

func TestOnlyGBKIsTakenForGBK(t *testing.T) {
	const chinese = "问题,意图\n这双鞋什么时候发货,物流\n"
	gbk := encodeText(t, simplifiedchinese.GBK.NewEncoder(), chinese)
	r, err := Parser{}.OpenText(strings.NewReader(gbk), "f")
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := io.ReadAll(r); string(got) != chinese {
		t.Errorf("%q", got)
	}
	for text, e := range map[string]encoding.Encoding{
		chinese:                       encoding.Nop,
		"Größe,Grüße,süß,Füße,ação\n": charmap.Windows1252,
		"цена,товары,дата,город\n":   charmap.Windows1251,
		"問題,意圖\n這雙鞋什麼時候發貨,物流\n":      traditionalchinese.Big5,
		"質問,いつ発送されますか\n":             japanese.ShiftJIS,
		"질문,의도\n이 신발은 언제 배송되나요,배송\n": korean.EUCKR,
	} {
		if looksLikeGBK([]byte(encodeText(t, e.NewEncoder(), text))) {
			t.Errorf("%q is taken for GBK", text)
		}
	}
}

func encodeText(t *testing.T, e *encoding.Encoder, text string) string {
	t.Helper()
	out, err := e.String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

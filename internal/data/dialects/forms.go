package dialects

// Number formats for parse.Config.Numbers. Each constant shows how the format writes 1249.5.
const (
	NumbersPoint          = "1249.5"
	NumbersComma          = "1249,5"
	NumbersGroupedByComma = "1,249.5"
	NumbersGroupedByPoint = "1.249,5"
)

// NumberForms lists all number formats.
var NumberForms = []string{NumbersPoint, NumbersComma, NumbersGroupedByComma, NumbersGroupedByPoint}

// HasDecimalComma reports whether a number format uses a decimal comma.
func HasDecimalComma(form string) bool {
	return form == NumbersComma || form == NumbersGroupedByPoint
}

// Some of the text encodings for parse.Config.Encoding. Package charset knows all of them.
const (
	EncodingUTF8    = "utf-8"
	EncodingUTF16   = "utf-16"
	EncodingWindows = "windows-1252" // Excel's plain "CSV" in Western Europe
	EncodingGBK     = "gbk"          // used by Chinese Excel; covers GB 2312 and GB 18030
)

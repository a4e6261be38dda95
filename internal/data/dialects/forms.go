package dialects

// Ways to write numbers, for parse.Config.Numbers. Each one shows 1249.5.
const (
	NumbersPoint          = "1249.5"
	NumbersComma          = "1249,5"
	NumbersGroupedByComma = "1,249.5"
	NumbersGroupedByPoint = "1.249,5"
)

// NumberForms lists the ways to write numbers.
var NumberForms = []string{NumbersPoint, NumbersComma, NumbersGroupedByComma, NumbersGroupedByPoint}

// HasDecimalComma reports whether a form of numbers uses a decimal comma.
func HasDecimalComma(form string) bool {
	return form == NumbersComma || form == NumbersGroupedByPoint
}

// Encodings of parse.Config.Encoding.
const (
	EncodingUTF8    = "utf-8"
	EncodingUTF16   = "utf-16"
	EncodingWindows = "windows-1252" // Western European; what Excel's plain "CSV" uses there
	EncodingGBK     = "gbk"          // what Chinese Excel saves; also GB 2312 and GB 18030
)

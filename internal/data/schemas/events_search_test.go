package schemas

import (
	"slices"
	"testing"
)

func TestSearchTermsIgnoreCaseAndWidth(t *testing.T) {
	c := Column{Name: "term", Search: true}
	c.complete()
	plain, wide := make([]float64, SearchWords), make([]float64, SearchWords)
	if c.read("usb 台灯", plain) != nil || c.read("ＵＳＢ台灯", wide) != nil || plain[0] == 0 ||
		!slices.Equal(plain, wide) {
		t.Errorf("the words are %v and %v", plain, wide)
	}
}

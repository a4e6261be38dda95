// Package npy parses the header of NumPy's .npy format; see numpy.lib.format.
package npy

import (
	"regexp"
	"strconv"
	"strings"
)

// Header describes an array.
type Header struct {
	Type    string // the dtype, such as "<f4", or the start of a structured dtype's list
	Fortran bool   // true for column-major order
	Shape   []int  // a side that is out of range becomes the largest int
}

// The header is a Python dictionary, whose key order, quotes and spacing depend on the writer.
var (
	typeEntry  = entry("descr", `('[^']+'|"[^"]+"|\[[^\]]*\])`)
	orderEntry = entry("fortran_order", `(True|False)`)
	shapeEntry = entry("shape", `\(([\dL,\s]{0,200})\)`)
	digits     = regexp.MustCompile(`\d+`)
)

func entry(key, value string) *regexp.Regexp {
	return regexp.MustCompile(`[{,]\s*['"]` + key + `['"]\s*:\s*` + value)
}

// ParseHeader parses the dictionary that follows a file's magic string, version and header length.
func ParseHeader(text string) (h Header, ok bool) {
	dtype := typeEntry.FindStringSubmatch(text)
	order := orderEntry.FindStringSubmatch(text)
	shape := shapeEntry.FindStringSubmatch(text)
	if dtype == nil || order == nil || shape == nil {
		return h, false
	}
	h = Header{Type: strings.Trim(dtype[1], `'"`), Fortran: order[1] == "True"}
	for _, number := range digits.FindAllString(shape[1], -1) {
		side, _ := strconv.Atoi(number)
		h.Shape = append(h.Shape, side)
	}
	return h, true
}

// Package xlsx reads one sheet of an Excel workbook (ECMA-376) row by row. Open is the entry point.
// Cells are returned as text, much as in Excel's CSV export, but with full precision and a single
// date format. Memory use does not grow with the file size.
//
// The package builds on archive/zip and encoding/xml. It does not use the excelize library, which
// either holds the whole workbook in memory or extracts it to unencrypted temporary files.
package xlsx

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// Is reports whether a file that starts with head is a zip archive, and so may be a workbook.
func Is(head []byte) bool { return bytes.HasPrefix(head, []byte("PK\x03\x04")) }

// Reader reads the rows of one sheet.
type Reader struct {
	file     grid.File
	parts    map[string]*zip.File // the archive's files, by lower-case name
	sheets   []sheet
	from1904 bool
	formats  []numberFormat // indexed by cell style
	shared   sharedStrings
	merged   merged
	// uncalculated is true if the workbook requests a full recalculation when it is opened.
	uncalculated bool

	chosen sheet
	sheet  *part
	line   int
	cells  []grid.Cell
}

type sheet struct {
	name, part string
	hidden     bool
}

// Open opens the named sheet of a workbook. If name is empty, it opens the only visible sheet that
// contains data, and fails if there are several. The caller must close the Reader.
func Open(file grid.File, name string) (_ *Reader, err error) {
	r := &Reader{file: file, shared: newSharedStrings(file.Room)}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	defer grid.Contain(&err)
	if err := r.list(); err != nil {
		return nil, err
	}
	strs, styles, err := r.readWorkbook()
	if err != nil {
		return nil, err
	}
	r.chosen, err = r.choose(name)
	if err != nil {
		return nil, err
	}
	if err := r.readStyles(styles); err != nil {
		return nil, err
	}
	if err := r.readStrings(strs); err != nil {
		return nil, err
	}
	if r.sheet, err = r.open(r.chosen.part); err != nil {
		return nil, err
	}
	return r, r.readMerged(r.chosen.part)
}

// Close frees the temporary files.
func (r *Reader) Close() { r.shared.close() }

// list reads the zip archive's central directory.
func (r *Reader) list() error {
	archive, err := grid.OpenZip(r.file.SectionReader)
	if err != nil {
		return err
	}
	r.parts = map[string]*zip.File{}
	for _, f := range archive.File {
		r.parts[strings.ToLower(strings.ReplaceAll(f.Name, `\`, "/"))] = f
	}
	return nil
}

var errNoWorkbook = errors.New("the file is a zip archive but not an .xlsx workbook; extract it, " +
	"or save the spreadsheet as .xlsx or CSV UTF-8")

// mainPart returns the name of the XML file in the archive that lists the workbook's sheets.
func (r *Reader) mainPart() (name string, err error) {
	const links = "_rels/.rels"
	name = "xl/workbook.xml"
	if r.parts[links] == nil {
		return name, nil
	}
	err = r.each(links, func(p *part) {
		if path.Base(p.attr("Type")) == "officeDocument" {
			name = p.target(".")
		}
	})
	return name, err
}

// target returns the name of the archive file to which the current <Relationship> element points. A
// relative name is resolved against the given directory.
func (p *part) target(folder string) string {
	target := strings.ToLower(strings.ReplaceAll(p.attr("Target"), `\`, "/"))
	if path.IsAbs(target) {
		return path.Clean(target)[1:]
	}
	return path.Join(folder, target)
}

// readWorkbook reads the list of sheets. It returns the names of the archive files that hold the
// shared strings and the styles. A name is empty if the workbook has no such file.
func (r *Reader) readWorkbook() (strs, styles string, err error) {
	book, err := r.mainPart()
	if err != nil {
		return "", "", err
	}
	links := path.Join(path.Dir(book), "_rels", path.Base(book)+".rels")
	if r.parts[book] == nil || path.Ext(book) == ".bin" {
		return "", "", errNoWorkbook
	}
	targets := map[string]string{}
	err = r.each(links, func(p *part) {
		switch target := p.target(path.Dir(book)); path.Base(p.attr("Type")) {
		case "worksheet":
			targets[p.attr("Id")] = target
		case "sharedStrings":
			strs = target
		case "styles":
			styles = target
		}
	})
	if err != nil {
		return "", "", err
	}
	// An archive without worksheets is another kind of Office file, such as a Word document.
	if len(targets) == 0 {
		return "", "", errNoWorkbook
	}
	return strs, styles, r.each(book, func(p *part) {
		if system := p.attr("date1904"); p.start == "workbookPr" && system != "" {
			r.from1904 = system == "1" || system == "true"
		}
		if p.start == "calcPr" {
			r.uncalculated = p.attr("fullCalcOnLoad") == "1" || p.attr("fullCalcOnLoad") == "true"
		}
		if target := targets[p.attr("id")]; p.start == "sheet" && target != "" {
			hidden := strings.HasSuffix(p.attr("state"), "idden") // matches "hidden" and "veryHidden"
			r.sheets = append(r.sheets, sheet{p.attr("name"), target, hidden})
		}
	})
}

// maxTried is the maximum number of sheets that are searched for data.
const maxTried = 1000

// Sheet returns the name of the open sheet. The second result is true if it is certain that no
// other sheet contains data.
func (r *Reader) Sheet() (name string, only bool) {
	mayHaveValues := func(s sheet) bool {
		if s == r.chosen {
			return false
		}
		values, err := r.hasValues(s)
		return values || err != nil
	}
	return r.chosen.name, len(r.sheets) <= maxTried && !slices.ContainsFunc(r.sheets, mayHaveValues)
}

// choose returns the named sheet or, if name is empty, the only visible sheet that contains data.
func (r *Reader) choose(name string) (sheet, error) {
	if name != "" {
		for _, s := range r.sheets {
			if strings.EqualFold(s.name, name) {
				return s, nil
			}
		}
		return sheet{}, sheetError("the workbook has no sheet %.40q; set --sheet to one of %s", name,
			names(r.sheets))
	}
	visible := slices.DeleteFunc(slices.Clone(r.sheets), func(s sheet) bool { return s.hidden })
	if len(visible) == 1 {
		return visible[0], nil
	}
	if len(visible) > maxTried {
		return sheet{}, sheetError("the workbook has %d sheets; choose one with --sheet", len(visible))
	}
	var filled []sheet
	for _, s := range visible {
		if values, err := r.hasValues(s); err != nil {
			return sheet{}, err
		} else if values {
			filled = append(filled, s)
		}
	}
	switch len(filled) {
	case 0:
		return sheet{}, errors.New("none of the workbook's visible sheets contains data")
	case 1:
		return filled[0], nil
	}
	return sheet{}, sheetError("the workbook has %d sheets with data; set --sheet to one of %s",
		len(filled), names(filled))
}

func sheetError(format string, args ...any) error {
	return usererr.WithKind(fmt.Errorf(format, args...), validate.ErrSheet)
}

func (r *Reader) hasValues(s sheet) (bool, error) {
	p, err := r.open(s.part)
	for err == nil {
		err = p.next()
		if p.start == "v" || p.start == "is" {
			return true, nil
		}
	}
	return false, ended(err)
}

func names(sheets []sheet) string {
	var all []string
	for _, s := range sheets {
		all = append(all, fmt.Sprintf("%.40q", s.name))
	}
	return fmt.Sprintf("%.800s", strings.Join(all, ", "))
}

package productfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// ErrColumns is wrapped by the errors that naming the file's columns can fix.
var ErrColumns = errors.New("the columns of the catalogue are unclear")

func columnsError(err error) error {
	return usererr.WithKind(usererr.WithKind(err, ErrColumns), ErrInvalid)
}

// The usual names of columns, in the form of `joined`.
var (
	idNames = strings.Fields(`id sku item itemid itemcode itemno itemnumber product productid
		productcode productsku variantid variantsku gid stockcode code articleid articlenumber
		reference asin 商品id 商品编号 商品编码 货号`)
	titleNames = strings.Fields(`title name producttitle productname itemtitle itemname gtitle
		商品名称 商品标题 名称 标题`)
	inStockNames = strings.Fields(`available availability gavailability isavailable instock
		isinstock stockstatus 是否有货`)
	soldOutNames  = strings.Fields(`soldout issoldout outofstock unavailable`)
	quantityNames = strings.Fields(`stock stockquantity stockqty stocklevel quantity qty inventory
		inventoryquantity inventoryqty variantinventoryqty onhand quantityavailable
		availablequantity 库存 库存数量`)
	publishedNames = strings.Fields(`published ispublished active isactive enabled 是否上架`)
	statusNames    = strings.Fields(`status poststatus productstatus visibility visibilityincatalog
		状态 商品状态 上架状态`)
)

// Words in the names of columns.
var (
	listWords      = strings.Fields(`categories tags collections labels brands 标签`)
	attributeWords = slices.Concat(listWords, strings.Fields(`category tag collection brand vendor
		manufacturer type department color colour size gender material 分类 类目 品牌`))
	otherWords = strings.Fields(`description body html url link image images price cost date time
		created updated handle slug barcode gtin ean upc seo weight tax 描述 价格`)
)

// absent is the position of a column that the file lacks.
const absent = -1

// roles holds the positions of a file's columns.
type roles struct {
	header               []string
	id, title, available int
	negated              bool  // whether true in `available` means sold out
	handle               int   // the column that groups a product's variants
	published            []int // the columns that can withdraw a product whatever its stock
	attributes           []attributeColumn
}

// extends reports whether r only adds columns to an earlier guess.
func (r *roles) extends(earlier *roles) bool {
	return r.id == earlier.id && (earlier.title == absent || r.title == earlier.title) &&
		(earlier.available == absent || r.available == earlier.available)
}

func (r *roles) columns() Columns {
	var c Columns
	for _, a := range r.attributes {
		c.Attributes = append(c.Attributes, a.name)
	}
	for i, name := range r.header {
		isAttribute := slices.Contains(c.Attributes, AttributeName(name))
		switch {
		case i == r.id:
			c.ID = name
		case i == r.title:
			c.Title = name
		case i == r.available:
			c.Available = name
		case slices.Contains(r.published, i):
			c.Published = append(c.Published, name)
		case name != "" && !isAttribute:
			c.Ignored = append(c.Ignored, name)
		}
	}
	return c
}

// guesser assigns the columns of one file.
type guesser struct {
	given Columns
	known Layout
	table *schemas.Schema

	header []string
	sample []record
}

// A test selects columns by their position.
type test func(column int) bool

func (g *guesser) guess(header []string, sample []record) (r *roles, err error) {
	g.header = header
	g.sample = sample
	r = &roles{header: header, handle: slices.IndexFunc(header,
		func(name string) bool { return joined(name) == "handle" })}
	r.id, err = g.choose("id", g.given.ID, g.named(g.known.Chosen.ID),
		g.named(schemas.NamesOf(g.table, g.table.Label)...), g.filled(g.named(idNames...)))
	if err != nil {
		return nil, err
	}
	if r.id == absent {
		return nil, columnsError(fmt.Errorf(
			"no column seems to hold the id; the columns are %.400s", strings.Join(header, ", ")))
	}
	notID := func(t test) test { return func(i int) bool { return i != r.id && t(i) } }
	r.title, err = g.choose("title", g.given.Title, g.named(g.known.Chosen.Title),
		notID(g.named(titleNames...)), notID(g.describesBriefly))
	if err != nil {
		return nil, err
	}
	r.available, err = g.choose("availability", g.given.Available,
		g.named(g.known.Chosen.Available), g.named(slices.Concat(inStockNames, soldOutNames)...),
		g.hasStockWords, g.named(quantityNames...))
	if err != nil {
		return nil, err
	}
	r.negated = r.available != absent &&
		(g.named(soldOutNames...)(r.available) || g.named("discontinued")(r.available))
	for i := range header {
		if i != r.available && g.given.Available != None && g.statesPublication(i) {
			r.published = append(r.published, i)
		}
	}
	return r, g.chooseAttributes(r)
}

// choose returns the given column, or else the one that passes the first test that any passes.
func (g *guesser) choose(purpose, given string, tests ...test) (int, error) {
	if given == None {
		return absent, nil
	}
	if given != "" {
		tests = []test{g.named(given)}
	}
	for _, passes := range tests {
		var names []string
		found := absent
		for i, name := range g.header {
			if passes(i) {
				names = append(names, name)
				found = i
			}
		}
		if len(names) > 1 {
			return absent, columnsError(fmt.Errorf("several columns could hold the %s: %.400s",
				purpose, strings.Join(names, ", ")))
		}
		if found != absent {
			return found, nil
		}
	}
	if given != "" {
		return absent, columnsError(fmt.Errorf("there is no column %s; the columns are %.400s",
			schemas.Quoted(given), strings.Join(g.header, ", ")))
	}
	return absent, nil
}

func (g *guesser) chooseAttributes(r *roles) error {
	var columns []int
	for _, name := range g.given.Attributes {
		column, err := g.choose("attribute", name)
		if err != nil {
			return err
		}
		if column != absent && !slices.Contains(columns, column) {
			columns = append(columns, column)
		}
	}
	for i := 0; g.given.Attributes == nil && i < len(g.header); i++ {
		hasRole := i == r.id || i == r.title || i == r.available || slices.Contains(r.published, i)
		if !hasRole && g.isAttribute(i) {
			columns = append(columns, i)
		}
	}
	for _, i := range columns {
		name := AttributeName(g.header[i])
		isSame := func(a attributeColumn) bool { return a.name == name }
		if slices.ContainsFunc(r.attributes, isSame) {
			return columnsError(fmt.Errorf("several columns could hold the attribute %s", name))
		}
		r.attributes = append(r.attributes, attributeColumn{name, i, hasWord(name, listWords)})
	}
	slices.SortFunc(r.attributes,
		func(a, b attributeColumn) int { return cmp.Compare(a.name, b.name) })
	return nil
}

// named returns the test for columns with one of the names, ignoring case and punctuation.
func (g *guesser) named(names ...string) test {
	return func(column int) bool {
		own := joined(g.header[column])
		return own != "" &&
			slices.ContainsFunc(names, func(n string) bool { return joined(n) == own })
	}
}

// filled restricts a test to the columns that have a value.
func (g *guesser) filled(t test) test {
	return func(column int) bool { return t(column) && len(g.texts(column)) > 0 }
}

// texts returns a column's sampled cells that are not empty.
func (g *guesser) texts(column int) (texts []string) {
	for _, one := range g.sample {
		if text := one.text(column); text != "" {
			texts = append(texts, text)
		}
	}
	return texts
}

// maxBrief is the length in bytes above which a text is prose, and not a title or a category.
const maxBrief = 200

func isProse(text string) bool { return len(text) > maxBrief }

// describesBriefly is true for a description that serves as a title, as in exports of tills. That
// is not assumed once the catalogue has titles from another column.
func (g *guesser) describesBriefly(column int) bool {
	return !g.known.HasTitleColumn && g.named("description")(column) &&
		!slices.ContainsFunc(g.texts(column), isProse)
}

func (g *guesser) hasStockWords(column int) bool {
	texts := g.texts(column)
	isOther := func(text string) bool { return stockWords[joined(text)] == Unstated }
	return len(texts) > 0 && !slices.ContainsFunc(texts, isOther)
}

// statesPublication reports whether a column tells published products from drafts and hidden ones.
func (g *guesser) statesPublication(column int) bool {
	isStatus := func(text string) bool { return statusWords[joined(text)] != Unstated }
	return g.named(publishedNames...)(column) ||
		g.named(statusNames...)(column) && slices.ContainsFunc(g.texts(column), isStatus)
}

// isAttribute reports whether a shop is likely to filter by a column.
func (g *guesser) isAttribute(column int) bool {
	name := AttributeName(g.header[column])
	isObject := func(one record) bool { return one.has(column) && hasObject(one.cells[column]) }
	switch {
	case slices.Contains(g.known.Attributes, name):
		return true
	case name == "", g.named(g.known.Chosen.Ignored...)(column), hasWord(name, otherWords),
		g.named(slices.Concat(idNames, titleNames, inStockNames, quantityNames)...)(column),
		slices.ContainsFunc(g.sample, isObject):
		return false
	case hasWord(name, attributeWords):
		return true
	}
	texts := g.texts(column)
	isLink := func(text string) bool { return strings.Contains(text, "://") }
	isWord := func(text string) bool { return !quantity.MatchString(text) }
	if slices.ContainsFunc(texts, isProse) || slices.ContainsFunc(texts, isLink) ||
		!slices.ContainsFunc(texts, isWord) {
		return false
	}
	// In a large sample, the values must divide the products into groups.
	const large = 50
	distinct := len(slices.Compact(slices.Sorted(slices.Values(texts))))
	isConstant := distinct == 1 && len(texts) == len(g.sample)
	return len(texts) < large || !isConstant && distinct <= len(texts)*9/10
}

// hasObject reports whether a decoded JSON value is or contains an object.
func hasObject(cell any) bool {
	list, _ := cell.([]any)
	_, isObject := cell.(map[string]any)
	return isObject || slices.ContainsFunc(list, hasObject)
}

func hasWord(name string, words []string) bool {
	return slices.ContainsFunc(strings.Split(name, "_"),
		func(word string) bool { return slices.Contains(words, word) })
}

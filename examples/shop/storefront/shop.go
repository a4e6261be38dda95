package main

import (
	"embed"
	"html/template"
	"log"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

//go:embed pages
var files embed.FS

var templates = template.Must(template.ParseFS(files, "pages/*.html"))

const shelf = 4 // recommendations per page

// newShop returns the shop's routes. Browsers talk only to these, never to the node.
func newShop(n node) http.Handler {
	ss, mux := &sessions{node: n}, http.NewServeMux()
	mux.Handle("GET /{$}", ss.with(showHome))
	mux.Handle("GET /products/{id}", ss.with(showProduct))
	mux.Handle("GET /search", ss.with(showSearch))
	mux.Handle("GET /cart", ss.with(showCart))
	mux.Handle("POST /cart", ss.with(changeCart))
	mux.Handle("POST /checkout", ss.with(checkOut))
	mux.Handle("GET /thanks", ss.with(showThanks))
	mux.Handle("GET /pages/style.css", http.FileServerFS(files))
	return http.NewCrossOriginProtection().Handler(mux)
}

func showHome(s *session, w http.ResponseWriter, r *http.Request) {
	page := object{"Title": "Home goods", "Products": catalogue,
		"Picks": s.recommend("next view", inputs{"session": s.id}, object{"k": shelf})}
	if name := r.FormValue("collection"); slices.Contains(collections, name) {
		page["Title"], page["Collection"], page["Products"] = name, name, inCollection(name)
	}
	render(s, w, "home", page)
}

func showProduct(s *session, w http.ResponseWriter, r *http.Request) {
	p := byID[r.PathValue("id")]
	if p == nil {
		http.NotFound(w, r)
		return
	}
	s.record("view", p, "")
	picks := s.recommend("next view in "+p.Collection, inputs{"session": s.id},
		object{"k": shelf, "only": object{"collection": p.Collection}}, p)
	render(s, w, "product", object{"Title": p.Name, "Product": p, "Picks": picks})
}

// showSearch lets the node order the products that match by name. If none does, the node
// recommends what visitors chose after the query's words.
func showSearch(s *session, w http.ResponseWriter, r *http.Request) {
	query := strings.TrimSpace(r.FormValue("q"))
	if !strings.ContainsFunc(query, isWord) || len(query) > 300 {
		render(s, w, "search", object{"Title": "Search", "Query": query, "Unusable": true,
			"Picks": s.recommend("next view", inputs{"session": s.id}, object{"k": shelf})})
		return
	}
	s.record("search", nil, query)
	matches := named(query)
	page := object{"Title": "Search", "Query": query, "Products": matches}
	given := inputs{"session": s.id, "query": query}
	if len(matches) == 0 {
		page["Picks"] = s.recommend("search words", given, object{"k": 2 * shelf})
	} else if best := s.recommend("re-rank", given, object{"rerank": ids(matches)}); best != nil {
		page["Products"] = best
	}
	render(s, w, "search", page)
}

// isWord reports whether r can be part of a word. A node refuses a search event without words.
func isWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// showCart divides the shelf among the cart's newest products. It does not send the session, in
// which the latest product dominates and a removed one still counts as an interest.
func showCart(s *session, w http.ResponseWriter, _ *http.Request) {
	newest := ids(s.Cart[max(len(s.Cart)-shelf, 0):])
	if len(newest) == 0 {
		newest = []string{""} // an empty history gets popular products
	}
	var picks []*product
	for i, id := range slices.Backward(newest) {
		share := (shelf - len(picks)) / (i + 1)
		more := s.recommend("goes with the cart", inputs{"history": id},
			object{"k": share, "target": "purchase"}, slices.Concat(s.removed, picks)...)
		if more == nil {
			break
		}
		picks = append(picks, more...)
	}
	render(s, w, "cart", object{"Title": "Your cart", "Picks": picks})
}

// changeCart adds or removes a product. The cart holds each product once.
func changeCart(s *session, w http.ResponseWriter, r *http.Request) {
	if p := byID[r.FormValue("add")]; p != nil && !slices.Contains(s.Cart, p) {
		s.Cart = append(s.Cart, p)
		s.record("cart", p, "")
	}
	if p := byID[r.FormValue("remove")]; slices.Contains(s.Cart, p) {
		s.Cart, s.removed = without(s.Cart, p), append(without(s.removed, p), p)
		s.record("remove", p, "")
	}
	http.Redirect(w, r, "/cart", http.StatusSeeOther)
}

// checkOut places an order. The form has the order's number, so a double click buys once.
func checkOut(s *session, w http.ResponseWriter, r *http.Request) {
	number, _ := strconv.Atoi(r.FormValue("order")) // 0 matches no order
	switch {
	case number > 0 && number == len(s.Orders):
		http.Redirect(w, r, "/thanks?repeated", http.StatusSeeOther)
	case number == s.NextOrder() && len(s.Cart) > 0:
		for _, p := range s.Cart {
			s.record("purchase", p, "")
		}
		s.Orders = append(s.Orders, s.Cart)
		s.Cart = nil
		http.Redirect(w, r, "/thanks", http.StatusSeeOther)
	default:
		http.Redirect(w, r, "/cart", http.StatusSeeOther)
	}
}

func showThanks(s *session, w http.ResponseWriter, r *http.Request) {
	if len(s.Orders) == 0 {
		http.Redirect(w, r, "/cart", http.StatusSeeOther)
		return
	}
	picks := s.recommend("next view", inputs{"session": s.id}, object{"k": shelf, "only_new": true})
	render(s, w, "thanks", object{"Title": "Thank you", "Order": s.Orders[len(s.Orders)-1],
		"Repeated": r.URL.Query().Has("repeated"), "Picks": picks})
}

func render(s *session, w http.ResponseWriter, name string, page object) {
	page["Session"], page["Collections"] = s, collections
	w.Header().Set("Cache-Control", "no-store") // the back button gets fresh recommendations
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; img-src data:")
	if err := templates.ExecuteTemplate(w, name, page); err != nil {
		log.Print("warning: ", err)
	}
}

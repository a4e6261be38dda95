package coltype

import (
	"slices"
	"strings"
)

// Keywords in the column names of an event log.
const (
	sessions = `session sess sitzung sitzungs sitzungsid sesión sesion sessão sessao sessione 会话 會話`
	// browsers also name receipts and customers, so they do not show that a file is an event log.
	browsers = `visit visite visita besuch besuchs cookie anonymous anon pseudo 访问 访客`
	actions  = `event action behavior behaviour interaction activity eventtype actiontype ereignis
		ereignistyp aktion événement evenement evento acción accion ação acao azione
		事件 行为 动作 操作 行為`
	kinds    = `type kind typ art tipo 类型`
	searches = `search query searchterm searchquery suche suchbegriff suchanfrage recherche requête
		búsqueda busqueda busca pesquisa ricerca 搜索 搜索词 查询 查询词 检索词 搜尋`
	keywords = `term terms keyword keywords q 关键词 关键字`
)

// Keywords in the values of an event column.
const (
	browsing = `view views viewed pageview pv click clicks clicked impression browse detail cart carts
		addtocart addcart ansicht aufruf klick warenkorb vue clic panier vista visualización carrito
		visualização clique carrinho visualizzazione carrello 浏览 点击 查看 曝光 加购 购物车 瀏覽 點擊`
	buying = `purchase purchases purchased buy buys bought order orders ordered transaction pay paid
		payment sale conversion kauf gekauft bestellung achat commande compra pedido acquisto ordine
		购买 下单 支付 付款 成交 購買`
)

// Session reports whether a column's name says that it identifies a session.
func Session(name string) bool { return endsIn(sessions, subjectOf(name, "")) }

// Browser reports whether a column's name says that it identifies a visit or an anonymous visitor.
func Browser(name string) bool { return endsIn(browsers, subjectOf(name, "")) }

// EventKind reports whether a column's name says that it holds what a visitor did.
func EventKind(name string) bool { return endsIn(actions, subjectOf(name, kinds)) }

// Search reports whether a column's name says that it holds the words of a search. `certain` is
// false for a name such as "keyword", which may also describe an advertisement.
func Search(name string) (likely, certain bool) {
	const wording = " text string phrase word words raw terme término termo termine"
	certain = endsIn(searches, subjectOf(name, keywords+wording)) || strings.HasPrefix(name, "搜索关键")
	subject := subjectOf(name, "")
	likely = certain || in(keywords, strings.Join(subject, ""))
	return likely && !Of(name).ID, certain && !Of(name).ID
}

// Browsing reports whether a kind of event is a view, a click or a change to a cart.
func Browsing(kind string) bool {
	words := split(kind)
	return endsIn(browsing, words) || len(words) > 1 && words[0] == "view"
}

// Purchase reports whether a kind of event is a purchase.
func Purchase(kind string) bool {
	const qualifiers = "complete completed place placed success ecommerce item product"
	return in(buying, strings.Join(subjectOf(kind, qualifiers), ""))
}

// subjectOf returns the words of a name, without generic words such as "id" and those in `omit`.
func subjectOf(name, omit string) []string {
	return slices.DeleteFunc(split(name), func(w string) bool {
		return in(identifying, w) || in(naming, w) || in(fillers, w) || in(omit, w)
	})
}

// endsIn reports whether the words end in a keyword. A Chinese keyword may span several of them,
// because split divides unknown words into characters.
func endsIn(list string, words []string) bool {
	for i := range words {
		end := strings.Join(words[i:], "")
		if (i == len(words)-1 || strings.ContainsFunc(end, Unspaced)) && in(list, end) {
			return true
		}
	}
	return false
}

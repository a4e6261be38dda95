package coltype

// Keywords in column names, in English, German, French, Spanish, Portuguese, Italian and Chinese.
// Plurals are omitted on purpose: a column named "customers" holds a count, not customer ids.
const (
	identifying = `id no nr num number nummer numero número numéro code codigo código codice key
		ref reference references referenz référence referencia uuid guid token 番号 编号 号 号码 编码 代码
		条码 条形码`
	naming = `name nom nombre nome vorname nachname prenom prénom apellido sobrenome cognome
		surname firstname lastname fullname username nickname nick login 姓名 名字 昵称 名称 名`
	fillers = `the of de do da del di du des der unique first last full given family middle
		billing shipping home work primary line hash hashed`
	references   = `ref reference referenz référence referencia token uuid guid`
	placeholders = `col column field var variable feature feat attr attribute value val data unnamed
		spalte feld 列 字段`

	persons = `customer cust user usr uid client member buyer shopper visitor guest person patient
		student subscriber reviewer recipient sender holder cardholder applicant borrower passenger
		payer account household kunde kunden käufer nutzer benutzer mitglied empfänger utilisateur
		acheteur cliente usuario usuário utente comprador 用户 客户 顾客 顧客 会員 会员 买家 账号 帐号 人`
	staff = `employee staff author driver courier agent rep salesperson salesman cashier clerk
		manager assignee doctor host owner seller payee by mitarbeiter verkäufer vendedor 员工`
	contacts = `email mail phone telephone tel mobile cellphone fax whatsapp address addr street
		iban ip ssn passport password birth birthday birthdate dob
		telefon handy adresse anschrift straße strasse geburtsdatum téléphone courriel naissance
		telefono teléfono correo dirección direccion telefone celular endereço endereco cpf indirizzo
		邮箱 电话 手机 地址 住址 身份证 生日 出生日期 微信`
	visits = "session visit"
	events = visits + ` order invoice receipt booking bestellung bestell rechnung rechnungs
		commande facture pedido factura ordine 注文 订单 单号`
	payments = `payment transaction txn card cc tracking ticket review row record basket cart loan
		zahlung zahlungs konto karten 交易 支付 流水 卡 银行卡`

	items = `item product prod sku article asin isbn ean upc gtin barcode lineitem goods movie
		book song track game dish artikel produkt produit producto produto prodotto articolo
		商品 宝贝 产品 物品 货品 菜品`
	descriptions = `description desc title bezeichnung 标题 描述`

	classes = `type kind category cat class subclass group segment status mode method
		typ art kategorie klasse gruppe catégorie tipo categoria categoría
		类型 类别 分类 类目 品类 状态 方式 细分 等级 级别`
	codes = `code zone region district borough neighborhood neighbourhood city town village
		county state province country nation location place site station airport port origin
		destination dest pickup dropoff route zip postcode postal store shop branch outlet depot
		warehouse plant market department dept division sector industry naics sic mcc brand make
		manufacturer model vendor supplier carrier airline bank lender channel source medium
		campaign browser system systems os platform device currency language colour color genre
		job occupation education topic intent reason plan tariff team cluster terminal desk till
		filiale laden stadt ort land plz marke branche abteilung kanal magasin ville pays région
		marque tienda ciudad país pais región marca sucursal loja cidade estado cep negozio città
		门店 店铺 地区 区域 城市 省份 省 市 国家 品牌 渠道 行业 部门 仓库 邮编 颜色 意图`
	cycles = `hour hr weekday dow dayofweek day week month mnth quarter season stunde wochentag monat
		heure mois hora mes mês ora mese 星期 月份 季度`

	counting = `n no nr nb num number anzahl`
	measures = `count cnt total sum avg average mean max min per since amount amt price cost fee
		value sales revenue income salary balance profit spend spent quantity qty units volume age
		tenure duration years year months weeks days hours minutes seconds length width height
		weight size distance km miles kg rate ratio percent pct population
		anzahl menge preis betrag summe umsatz alter dauer gewicht jahr prix montant quantité âge
		durée poids precio importe cantidad edad peso preço preco valor quantidade idade prezzo
		数量 金额 价格 单价 总价 价 年龄 时长 重量 距离 次数 销量 销售额 收入 数`
	times = `time timestamp ts date datetime at created when day minute epoch unix zeit zeitpunkt
		datum fecha data 时间 时间戳 日期`
	outcomes = `label target y class outcome churn churned fraud default sentiment intent
		ziel cible objetivo 标签 意图`
)

// Common personal names from many countries, in lower case. Names that are also everyday words or
// large places, such as May, Brown and Paris, are omitted.
const (
	givenNames = `aaron abdul adam adriana ahmed aisha alan albert alberto alejandro alessandro
		alex alexander alexandra alexei ali alice alicia amanda amir amit amy ana andre andrea andreas
		andrew angela anil anita ann anna anne anthony antonio arjun arthur ashley barbara beatriz ben
		benjamin bernd betty birgit bob brandon brenda brian bruce bruno camila camille carl carla
		carlos carmen carol caroline catherine charles chiara chloe chris christina christine
		christopher claire clara claudia cynthia daniel daniela dave david deborah deepak dennis diana
		diego dieter dmitri donald donna dorothy douglas eduardo edward elena elizabeth ella emily emma
		eric erik erin eva fatima felix fernanda fernando francesca francesco francisco frank gabriel
		gabriela gary george giovanni giulia giuseppe gregory greta hannah hans harry hassan heather
		heike helen henry hiroshi hugo ian ibrahim igor ingrid irina isabel isabella ivan jack jacob
		jacques james jane janet jason javier jean jeffrey jennifer jeremy jerry jessica jim joan joao
		joão joe johannes john jonas jonathan jorge jose josé joseph joshua juan judith julia juliana
		julie jürgen justin karen karin karl kate katherine kathleen katrin keith kelly kenji kenneth
		kevin kimberly klaus kyle larry lars laura lauren lea lena leo leon liam linda lisa lucas lucia
		lucy luca luis luiz lukas manuel marc marco marcos margaret maria maría marie mario mark markus
		marta martha martin mary matteo matthew megan mehmet melissa mia michael michel michelle miguel
		mike mohamed mohammed monica monika muhammad mustafa nancy natalia nathalie nathan neha nicholas
		nicolas nicole nina noah olga oliver olivia omar oscar pablo pamela patricia patrick paul paula
		paulo pedro peter petra philip philippe pierre piotr pooja priya rachel rafael rahul raj rajesh
		ravi raymond rebecca ricardo richard robert roberto rodrigo roger ronald ruth ryan sabine sam
		samantha samuel sandra sanjay sara sarah scott sean sebastian sergei sergio sharon shirley
		silvia simon sofia sophia sophie stefan stephanie stephen steve steven sunil susan susanne sven
		tatiana teresa thomas tim timothy tom tyler ursula uwe valentina victor vijay vincent vladimir
		walter william wolfgang yuki yusuf zoe
		александр алексей анастасия андрей анна владимир дмитрий екатерина елена иван ирина мария
		михаил наталья ольга светлана сергей татьяна`
	familyNames = `adams allen almeida alves anderson bauer becker bernard bianchi campbell carter
		chen choi clark collins costa davies davis diaz dubois dupont durand edwards esposito evans
		fernandez fernández ferreira fischer garcia garcía gomez gómez gonzalez gonzález guo gupta
		harris hernandez hoffmann huang hughes ito ivanov jansen johnson jones khan kim kobayashi koch
		kowalski kumar lee lewis li lin liu lopez lópez martinez martínez meyer miller mitchell moore
		moreau morris mueller müller murphy nakamura nelson nguyen nielsen novak oliveira patel pereira
		perez pérez phillips ramirez richter roberts robinson rodrigues rodriguez rodríguez rossi russo
		sanchez sánchez santos sato schmidt schneider schulz sharma silva singh smith souza stewart
		suzuki takahashi tanaka taylor thompson torres tran wagner walker wang watanabe weber williams
		wilson wong wright wu xu yamamoto yang yilmaz zhang zhao zhou
		иванов иванова кузнецов петров петрова смирнов смирнова`
	titles = `mr mrs ms miss dr prof herr frau mme sr sra`

	// easternFamilies holds the first characters of common Chinese, Japanese and Korean names.
	easternFamilies = "王李张刘陈杨黄赵吴周徐孙马朱胡郭何林高罗郑梁谢宋唐许韩邓冯曹彭曾肖田董潘袁蔡蒋余于杜叶程魏苏吕丁" +
		"任卢姚沈钟姜崔谭陆范汪廖石金韦贾夏付方邹熊白孟秦邱侯江尹薛闫雷龙黎史陶贺毛段郝顾龚邵万覃武钱戴严欧莫孔向常汤" +
		"康易乔赖文施洪季倪葛章鲁岳翟殷詹耿关兰焦俞左柳甘祝包宁尚符舒阮柯纪梅童凌毕单裴霍涂苗盛曲翁冉骆蓝游辛靳管柴蒙" +
		"鲍华喻祁蒲房滕屈饶牟艾穆卓古吉缪简项连芦褚娄窦戚岑景党宫费卜冷晏席卫柏宗瞿桂佟臧闵苟邬卞姬仇栾隋刁巫寇桑郎甄" +
		"傅萧卢诸司張劉陳楊黃趙吳孫馬羅鄭謝許韓鄧馮蕭葉蘇呂盧賴佐鈴渡伊山小加松井木斎김이박최정강조윤장임한오서신권황안송류홍"
	// everydayFamilies holds the characters of easternFamilies that also start many everyday words.
	everydayFamilies = "高黄黃周白金方常文包付余万毛石江马馬田任钱严向易季关左单管华房简项连景费卫古游" +
		"司小加山松木"
	// familyEndings holds the second characters of Japanese and two-character Chinese family names.
	familyEndings = "藤橋桥本村口川野崎上下島岛原岡冈谷沢澤泽部池内子尾倉仓西宮浦塚坂久瀬瀨納見根岸泉城丸嶋平永" +
		"中森畑杉垣利場徒空"
	// nameEndings holds the final characters of Japanese given names, and of forms of address such
	// as 先生 and 经理.
	nameEndings = "子郎美太介也樹輔奈香菜生士姐师師理傅学學"
	// easternThings holds the final characters of Chinese, Japanese and Korean words for places,
	// colours and categories. Such words often start with the same character as a family name.
	// Their last character distinguishes them from people's names.
	easternThings = "省市区县镇村州店色类型级品装机器卡部员員费費货貨券款险險值序시구동군"
)

//! Unit tests of the service `search`.

mod parse {
    use entity::search::Document;
    use search::search::Matching::{All, Any, Similar};
    use search::search::api::SynonymTokens;
    use search::search::index::{EntryMatcher, IndexEntry, IndexKeyword};
    use search::search::parse::is_quote;
    use search::search::snippet::snippet;
    use search::search::{Matching, ParsedQuery};

    /// The strictest way in which a query finds a text.
    fn strictest(query: &ParsedQuery, text: &str) -> Option<Matching> {
        let tags = social::posts::api::tags(text).into_iter().map(String::from).collect();
        let entry =
            IndexEntry::of(&Document { text: text.to_owned(), tags, ..Document::default() });
        let mut all = std::iter::successors(Some(All), |it| query.looser(*it));
        all.find(|it| query.to_index(*it).matches(&entry))
    }

    #[test]
    fn queries_find_what_users_expect() {
        let cases = [
            ("dogs running", "The dog runs.", Some(All)),
            ("dogs cats", "The dog runs.", Some(Any)),
            ("\"runs dog\"", "The dog runs.", None),
            ("“dog runs", "The dog runs.", Some(All)),
            ("cats OR dogs", "The dog runs.", Some(All)),
            ("cats OR birds", "This or that.", None),
            ("runs cats OR birds OR do*", "The dog runs.", Some(All)),
            ("#tea OR \"green tea\"", "Some green tea", Some(All)),
            ("#tea OR \"green tea\"", "Green or black tea", None),
            ("Portland OR", "Portland, OR", Some(All)),
            ("cats or dogs", "The dog runs.", Some(Any)),
            ("dog -runs", "The dog runs.", None),
            ("dog -\"runs dog\"", "The dog runs.", Some(All)),
            ("dog -ru*", "The dog runs.", None),
            ("runni*", "running", Some(All)),
            ("\"the riv*", "the river", Some(All)),
            ("ann_l*", "ann_lee", Some(All)),
            ("resturant", "a restaurant", Some(Similar)),
            ("teh", "the", None),
            ("2025", "2026", None),
            ("12:30", "at 12:30", Some(All)),
            ("12:30", "30 to 12", Some(Any)),
            ("https://example.org/a?b=1", "see https://example.org/a?b=1", Some(All)),
            ("(((it's", "it’s", Some(All)),
            ("kind:post", "nothing", None),
            ("k*", "nothing", None),
            ("i*", "학교", None),
            ("iphone 15", "iPhone15를", Some(All)),
            ("c++", "vitamin C", None),
            ("C#", "in c#.", Some(All)),
            ("acme aesir", "Acme™ Æsir", Some(All)),
            ("ぽけもん", "ポケモン", Some(All)),
            ("🇰🇷", "in 🇰🇷", Some(All)),
            ("🇰🇷", "in 🇯🇵", None),
            ("#tea", "some #Tea", Some(All)),
            ("#cafe", "a #Café", Some(All)),
            ("#café", "a #cafe", Some(All)),
            ("#cafe*", "two #Cafés", Some(All)),
            ("#cafe", "a café", None),
            ("#tea", "some tea", None),
            ("학교", "고등학교에서", Some(All)),
            ("학교에서", "학교가 좋아", Some(All)),
            ("집에", "우리 집은", Some(All)),
            ("집에", "집중", None),
            ("사랑", "사과", None),
            ("iPhone을", "iphone이", Some(All)),
            ("여자친구", "여자 친구", Some(All)),
            ("ㅇㅈㅊㄱ", "여자친구가", Some(All)),
            ("ㅋㅋ", "웃겨ㅋㅋㅋ", Some(All)),
            ("학ㄱ*", "학교", Some(All)),
            ("학꾜", "학교에서", Some(Similar)),
            ("dkssud", "안녕하세요", Some(Similar)),
            ("ㅗ디ㅣㅐ", "hello", Some(Similar)),
            ("北京", "我在北京大学", Some(All)),
            ("タワー", "東京ﾀﾜｰへ", Some(All)),
            ("ใช่", "ไม่ใช่ครับ", Some(All)),
            ("हिन्दी", "हिन्दू", Some(Similar)),
            ("🎉", "yay🎉", Some(All)),
        ];
        for (query, text, expected) in cases {
            assert_eq!(strictest(&ParsedQuery::of(query), text), expected, "{query} in {text}");
        }
    }

    fn finds(query: &str, text: &str) -> bool {
        strictest(&ParsedQuery::of(query), text) == Some(All)
    }

    #[test]
    fn spellings_find_each_other() {
        let pairs = "hifi=Hi-Fi,ebooks=e-book,vuejs=Vue.js,isnt=isn’t,usa=U.S.A.,open source=OpenSource,\
            hi fi=hifi,wi fi=wifi,set up=setup,note book=notebook,xml parser=XMLParser,서울여행=서울 여행,서울역맛집추천=서울역 맛집 추천,كتاب=الكتاب,علي=علی,\
            1403=۱۴۰۳,25=२५,电脑=電腦,サーバー=サーバ,サーバー管理=サーバ管理,먹다=먹었다,먹습니다=먹어요,보다=봤어,공부하다=공부했다";
        for (one, other) in pairs.split(',').filter_map(|it| it.split_once('=')) {
            assert!(finds(one, other) && finds(other, one), "{one} and {other}");
        }
        for emoji in "⏰ ⌚ ⭕ ▶️ 🆕 🆗 ‼️ 🅰️ 🀄 🇪🇸".split(' ') {
            assert!(finds(emoji, &format!("a🇺🇸{emoji}b")) && !finds(emoji, "a b"), "{emoji}");
        }
    }

    #[test]
    fn two_hyphens_exclude_nothing() {
        let text = "git commit --amend --no-edit";
        assert!(finds("commit --amend", text) && !finds("commit --amend", "git commit"));
        assert!(!ParsedQuery::of("--no-edit").is_empty() && finds("--no-edit", text));
        assert!(!finds("commit -\"--amend\"", text));
        assert_eq!(strictest(&ParsedQuery::of_unfinished("--ame"), text), Some(All));
    }

    #[test]
    fn numbers_match_with_and_without_thousands_separators() {
        for (one, other) in [("1000000", "1,000,000"), ("25000", "25.000"), ("120500", "120'500")] {
            assert!(finds(one, other) && finds(other, one), "{one} and {other}");
        }
        for (one, other) in [("2025", "2.025"), ("12345", "123.45"), ("1234567", "1234.567")] {
            assert!(!finds(one, other) && !finds(other, one), "{one} and {other}");
        }
    }

    #[test]
    fn other_words_are_told_apart() {
        let cases = [
            ("tax return", "TaxReturn2025.pdf", true),
            ("season", "the sea on the left", false),
            ("meat", "me at", false),
            ("retu*", "TaxReturn2025.pdf", true),
            ("open source", "#opensource", true),
            ("open source", "#OpenSource", true),
            ("e-book*", "ebook", true),
            ("anime -animal", "anime", true),
            ("anime -animal", "an animal", false),
            ("추천 -\"anime 추천\"", "animal 추천", true),
            ("추천 -\"anime 추천\"", "추천 anime", true),
            ("추천 -\"anime 추천\"", "anime 추천", false),
            ("\"anime\"", "animals", false),
            ("\"anime 추천\"", "animal 추천", false),
            ("\"dog runs\"", "dogs run; a dog that runs", false),
            ("\"a b\"", "a 집 b", false),
            ("\"wifi\"", "Wi-Fi", false),
            ("\"has:tea\"", "she has tea", true),
            ("iOS", "io", false),
            ("phone", "iPhone", false),
            ("15", "1.5", false),
            ("🇸🇪", "🇺🇸🇪🇸", false),
            ("고양이", "고양시", false),
            ("친구가", "친구를", true),
        ];
        for (query, text, expected) in cases {
            assert_eq!(finds(query, text), expected, "{query} in {text}");
        }
    }

    #[test]
    fn a_title_is_whole_without_the_site_of_a_page_or_the_extension_of_a_file() {
        for (kind, title, typed, expected) in [
            ("drive", "Budget - final.pdf", "budget final", true),
            ("file", "Budget - final.pdf", "budget", false),
            ("page", "Node.js - Manual", "node.js", true),
            ("page", "Release 3.38.1", "release 3.38", false),
        ] {
            let document = Document { kind, text: title.to_owned(), ..Document::default() };
            let whole = EntryMatcher::any([IndexKeyword::Title(&ParsedQuery::of(typed).name)]);
            assert_eq!(whole.matches(&IndexEntry::of(&document)), expected, "{typed} for {title}");
        }
    }

    #[test]
    fn a_long_text_is_searched_across_its_pieces_and_to_its_end() {
        let text =
            format!("first {}across the seam {}last", "x ".repeat(32_760), "y ".repeat(2_000));
        assert!(finds("first \"across the seam\" last", &text));
    }

    #[test]
    fn synonyms_stand_for_words_and_phrases_outside_quotes() {
        let sets = [["TV", "television"], ["NYC", "New York"], ["폰", "휴대전화"]]
            .map(|it| it.map(str::to_owned));
        let thesaurus = SynonymTokens::of(sets.iter().map(|it| &it[..]));
        let cases = [
            ("televisions in new york", "TV in NYC", Some(All)),
            ("nyc", "New York", Some(All)),
            ("폰을", "휴대전화가", Some(All)),
            ("nyc", "York is new", None),
            ("york", "NYC", None),
            ("\"tv\"", "television", None),
        ];
        for (typed, text, expected) in cases {
            let mut query = ParsedQuery::of(typed);
            query.add_synonyms(&thesaurus);
            assert_eq!(strictest(&query, text), expected, "{typed} in {text}");
        }
    }

    #[test]
    fn arbitrary_text_is_a_query_and_finds_itself_in_quotes() {
        let seeds = ["-\"a b\" #c* 학교에서 ㅎㄱ", "東京 ไม่ e\u{301}\u{200B}ﷺ"].map(str::as_bytes);
        fuzz::target("search-query").seeds(seeds).run(|bytes| {
            let text: String = String::from_utf8_lossy(bytes).chars().take(60).collect();
            let parsed = ParsedQuery::of_unfinished(&text);
            for matching in [All, Similar, Any] {
                let query = parsed.to_index(matching);
                assert!(query.required.iter().all(|it| !it.0.is_empty()));
                snippet(&query, &text);
            }
            let text = text.replace(is_quote, " ");
            assert_eq!(strictest(&ParsedQuery::of(&format!("\"{text}\"")), &text), Some(All));
        });
    }
}

mod popularity {
    use std::time::Duration;

    use entity::Time;
    use search::search::popularity::{HALF_LIFE, sum};

    #[test]
    fn four_searches_weigh_as_one_that_is_two_half_lives_later() {
        let at = Time(1_800_000_000_000_000);
        let four = [at; 3].into_iter().fold(at, sum);
        assert!((at + 2 * HALF_LIFE).since(four) < Duration::from_secs(1));
        assert!(four <= at + 2 * HALF_LIFE);
        assert_eq!(sum(Time(0), at), at);
    }
}

mod snippet {
    use search::search::snippet::snippet;
    use search::search::{Matching, ParsedQuery, SnippetPart};

    #[test]
    fn matches_are_marked() {
        let long = format!("{}needle {}", "a ".repeat(300), "b ".repeat(300));
        let cut = format!("…{}[needle] {}b…", "a ".repeat(19), "b ".repeat(75));
        let cases = [
            ("dogs", "<b>Dog</b> & dogs", "<b>[Dog]</b> & [dogs]"),
            ("여자친구", "친구와 여자친구가", "친구와 [여자친구]가"),
            ("학교에서", "학교를 학교에서", "[학교]를 [학교에서]"),
            ("보다", "밥과 영화를 봤어", "밥과 영화를 [봤어]"),
            ("집에", "우리 집은 집중", "우리 [집은] 집중"),
            ("ㅎㄱ", "우리 학교", "우리 [학교]"),
            ("\"a b\"", "b a, b a", "b [a, b] a"),
            ("cafe", "Cafe\u{301}!", "[Cafe\u{301}]!"),
            ("#tea", "tea #Tea", "tea #[Tea]"),
            ("needle", &long, &cut),
            ("needle", &("é ".repeat(20_000) + &long), &cut),
            ("wifi tax", "Wi-Fi TaxReturn", "[Wi-Fi] [Tax]Return"),
            ("\"anime\"", "animal anime", "animal [anime]"),
            ("other", "text", "text"),
        ];
        for (query, text, expected) in cases {
            let parts = snippet(&ParsedQuery::of(query).to_index(Matching::All), text);
            let show =
                |it: SnippetPart| if it.is_match { format!("[{}]", it.text) } else { it.text };
            assert_eq!(parts.into_iter().map(show).collect::<String>(), expected);
        }
    }
}

mod fold {
    use search::search::text::fold::fold;

    #[test]
    fn forms_of_a_text_become_one() {
        let cases = [
            ("Café STRAßE Łódź İı", "cafe strasse lodz ii"),
            ("cafe\u{301}", "cafe"),
            ("ＳＮＳ ｶﾞｲﾄﾞ", "sns がいど"),
            ("학\u{200B}교 so\u{AD}ft", "학교 soft"),
            ("\u{1112}\u{1161}\u{11A8}\u{1100}\u{116D}", "학교"),
            ("ㅋㅋㅠㅠ", "ㅋㅋㅠㅠ"),
            ("हिन्दी ไม่ใช่", "हिन्दी ไม่ใช่"),
            ("كَتَبَ שָׁלוֹם", "كتب שלום"),
            ("Мой ёж", "мой еж"),
            ("ΟΔΌΣ οδός", "οδοσ οδοσ"),
            ("👍🏽 ❤\u{FE0F}", "👍 ❤"),
        ];
        for (text, expected) in cases {
            let mut folded = String::new();
            fold(text, |it, _| folded.push(it));
            assert_eq!(folded, expected);
        }
    }
}

mod hangul {
    use search::search::text::hangul::{in_other_layout, initials, keystrokes, without_particle};

    #[test]
    fn each_state_of_typing_is_a_prefix() {
        for typed in ["ㄷ", "다", "달", "닭", "닭ㄱ", "닭고", "닭과", "닭관", "닭과나"]
        {
            assert!(
                keystrokes("닭과 나무".replace(' ', "").as_str()).starts_with(&keystrokes(typed))
            );
        }
        assert_eq!(initials("여자친구 a"), "ㅇㅈㅊㄱ a");
    }

    #[test]
    fn layouts_are_swapped() {
        let cases = [
            ("dkssud", Some(keystrokes("안녕"))),
            ("Dkssud gktpdy", Some(keystrokes("안녕하세요"))),
            ("Qkd", Some(keystrokes("빵"))),
            ("ㅗ디ㅣㅐ", Some("hello".to_owned())),
            ("a1", None),
        ];
        for (text, expected) in cases {
            assert_eq!(in_other_layout(text), expected, "{text}");
        }
    }

    #[test]
    fn particles_are_found() {
        let cases = [
            ("학교에서", Some("학교")),
            ("친구가", Some("친구")),
            ("집에", Some("집")),
            ("사랑", None),
            ("는", None),
        ];
        for (word, expected) in cases {
            assert_eq!(without_particle(word), expected, "{word}");
        }
    }
}

mod tokens {
    use search::search::text::tokens::{runs, tokens};

    #[test]
    fn texts_are_cut_by_their_scripts() {
        let cases = [
            ("Running dogs, 12:30", "run dog 12 30"),
            ("iPhone을 학교에", "iphon 을 학 학교 교 교에 에"),
            ("東京ヘ。行く", "东 东京 京 京へ へ 行 行く く"),
            ("ไม่", "ไ ไม ม ม่ ่"),
            ("हिन्दी भाषा", "हिन्दी भाषा"),
            ("🎉🎉!", "🎉 🎉"),
            ("\u{200B} …", ""),
        ];
        for (text, expected) in cases {
            let found: Vec<_> = tokens(&runs(text)).into_iter().map(|it| it.text).collect();
            assert_eq!(found.join(" "), expected);
        }
    }
}

//! Parses Alloy's syntax.
//!
//! ```text
//! loki.write "default" {
//!     endpoint { url = "http://" + sys.env("HOST") + "/loki/api/v1/push" }
//! }
//! ```

use serde_json::Value as Json;

/// Parsing and evaluating are recursive. Real files nest about six levels.
const MAX_DEPTH: usize = 50;

/// Longer operators come before their first character.
const OPERATORS: [&str; 14] = ["||", "&&", "==", "!=", "<=", ">=", "<", ">", "+", "-", "*", "/", "%", "^"];

#[derive(Debug, Default)]
pub(super) struct Block {
    /// For example `loki.write`.
    pub(super) name: String,
    pub(super) label: String,
    pub(super) line: usize,
    pub(super) attributes: Vec<Attribute>,
    pub(super) blocks: Vec<Block>,
}

#[derive(Debug)]
pub(super) struct Attribute {
    pub(super) name: String,
    pub(super) line: usize,
    pub(super) value: Expr,
}

#[derive(Debug)]
pub(super) enum Expr {
    Literal(Json),
    List(Vec<Expr>),
    Object(Vec<(String, Expr)>),
    /// For example `loki.write.default.receiver`.
    Reference(String),
    Call(String, Vec<Expr>),
    Sum(Vec<Expr>),
    /// Another operator, or an index.
    Other,
}

#[derive(Debug)]
pub(super) struct SyntaxError {
    pub(super) line: usize,
    pub(super) text: String,
}

impl Block {
    pub(super) fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().find(|attribute| attribute.name == name)
    }

    pub(super) fn blocks_named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Self> {
        self.blocks.iter().filter(move |block| block.name == name)
    }

    /// The name by which other components refer to this one.
    pub(super) fn id(&self) -> String {
        if self.label.is_empty() { self.name.clone() } else { format!("{}.{}", self.name, self.label) }
    }
}

pub(super) fn parse(text: &str) -> Result<Vec<Block>, SyntaxError> {
    let mut parser = Parser { rest: text, line: 1 };
    let mut file = Block::default();
    parser.body(&mut file, 0)?;
    match file.attributes.first() {
        Some(attribute) => Err(SyntaxError { line: attribute.line, text: "expected a component".to_owned() }),
        None if parser.rest.is_empty() => Ok(file.blocks),
        None => Err(parser.expected("a component")),
    }
}

struct Parser<'t> {
    rest: &'t str,
    line: usize,
}

impl<'t> Parser<'t> {
    /// Reads up to a closing brace or the end.
    fn body(&mut self, parent: &mut Block, depth: usize) -> Result<(), SyntaxError> {
        self.check_depth(depth)?;
        while !self.is_at("}") && !self.rest.is_empty() {
            let line = self.line;
            let name = self.name()?;
            if self.eat("=") {
                parent.attributes.push(Attribute { name, line, value: self.expression(depth)? });
                continue;
            }
            let label = if self.is_at("\"") { self.string()? } else { String::new() };
            let mut block = Block { name, label, line, ..Block::default() };
            self.expect("{")?;
            self.body(&mut block, depth + 1)?;
            self.expect("}")?;
            parent.blocks.push(block);
        }
        Ok(())
    }

    fn expression(&mut self, depth: usize) -> Result<Expr, SyntaxError> {
        let first = self.operand(depth + 1)?;
        let mut terms = Vec::new();
        let mut is_sum = true;
        while let Some(operator) = OPERATORS.into_iter().find(|operator| self.eat(operator)) {
            is_sum &= operator == "+";
            terms.push(self.operand(depth + 1)?);
        }
        if terms.is_empty() {
            return Ok(first);
        }
        terms.insert(0, first);
        Ok(if is_sum { Expr::Sum(terms) } else { Expr::Other })
    }

    fn operand(&mut self, depth: usize) -> Result<Expr, SyntaxError> {
        self.check_depth(depth)?;
        let mut value = self.simple_operand(depth)?;
        loop {
            if self.eat("[") {
                self.list("]", |parser| parser.expression(depth))?;
            } else if self.eat(".") {
                self.name()?;
            } else {
                return Ok(value);
            }
            value = Expr::Other;
        }
    }

    fn simple_operand(&mut self, depth: usize) -> Result<Expr, SyntaxError> {
        if self.is_at("\"") || self.is_at("`") {
            return Ok(Expr::Literal(self.string()?.into()));
        }
        if self.eat("[") {
            return self.list("]", |parser| parser.expression(depth)).map(Expr::List);
        }
        if self.eat("{") {
            return self.list("}", |parser| parser.member(depth)).map(Expr::Object);
        }
        if self.eat("(") {
            let inner = self.expression(depth)?;
            return self.expect(")").map(|()| inner);
        }
        if self.eat("!") || self.eat("-") {
            return self.operand(depth + 1).map(|_| Expr::Other);
        }
        let word = self.name()?;
        if self.eat("(") {
            return Ok(Expr::Call(word, self.list(")", |parser| parser.expression(depth))?));
        }
        // Numbers, `true`, `false` and `null` are written as in JSON.
        Ok(serde_json::from_str(&word).map_or(Expr::Reference(word), Expr::Literal))
    }

    fn member(&mut self, depth: usize) -> Result<(String, Expr), SyntaxError> {
        let key = if self.is_at("\"") { self.string()? } else { self.name()? };
        self.expect("=")?;
        Ok((key, self.expression(depth)?))
    }

    fn list<T>(
        &mut self,
        end: &str,
        item: impl Fn(&mut Self) -> Result<T, SyntaxError>,
    ) -> Result<Vec<T>, SyntaxError> {
        let mut items = Vec::new();
        while !self.eat(end) {
            items.push(item(self)?);
            if !self.eat(",") && !self.is_at(end) {
                return Err(self.expected(&format!("`,` or `{end}`")));
            }
        }
        Ok(items)
    }

    fn name(&mut self) -> Result<String, SyntaxError> {
        self.skip_space();
        match self
            .rest
            .find(|c: char| !c.is_alphanumeric() && c != '_' && c != '.')
            .unwrap_or(self.rest.len())
        {
            0 => Err(self.expected("a name or a value")),
            len => Ok(self.advance(len).to_owned()),
        }
    }

    fn string(&mut self) -> Result<String, SyntaxError> {
        if self.eat("`") {
            let len = self.rest.find('`').ok_or_else(|| self.expected("a closing backtick"))?;
            return Ok(self.advance(len + 1)[..len].to_owned());
        }
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let Some(Ok(text)) = strings.next() else {
            return Err(self.expected("a string with the escapes of JSON; put other text between backticks"));
        };
        self.advance(strings.byte_offset());
        Ok(text)
    }

    fn expect(&mut self, token: &str) -> Result<(), SyntaxError> {
        if self.eat(token) { Ok(()) } else { Err(self.expected(&format!("`{token}`"))) }
    }

    fn eat(&mut self, token: &str) -> bool {
        let is_there = self.is_at(token);
        if is_there {
            self.advance(token.len());
        }
        is_there
    }

    fn is_at(&mut self, token: &str) -> bool {
        self.skip_space();
        self.rest.starts_with(token)
    }

    /// Also skips comments.
    fn skip_space(&mut self) {
        loop {
            self.advance(self.rest.len() - self.rest.trim_start().len());
            let end = match self.rest.get(..2) {
                Some("//") => "\n",
                Some("/*") => "*/",
                _ => return,
            };
            self.advance(self.rest[2..].find(end).map_or(self.rest.len(), |at| 2 + at + end.len()));
        }
    }

    fn advance(&mut self, len: usize) -> &'t str {
        let (taken, rest) = self.rest.split_at(len);
        self.line += taken.matches('\n').count();
        self.rest = rest;
        taken
    }

    fn check_depth(&self, depth: usize) -> Result<(), SyntaxError> {
        if depth > MAX_DEPTH {
            Err(self.expected(&format!("at most {MAX_DEPTH} levels of nesting")))
        } else {
            Ok(())
        }
    }

    fn expected(&self, wanted: &str) -> SyntaxError {
        SyntaxError { line: self.line, text: format!("expected {wanted}") }
    }
}

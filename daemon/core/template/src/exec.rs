//! Renders a template: walks its nodes, tracks variables, and enforces the limits.

mod eval;
mod time;

use std::fmt::{Display, Write as _};
use std::mem;

use crate::datum::Datum;
use crate::html::Document;
use crate::insertions::Tracker;
use crate::tree::{Branch, Node, Operand, Pipeline, Span, TemplateCall};
use crate::{Mode, Object, Template, Value};

/// Maximum depth of template calls.
const MAX_CALL_DEPTH: u32 = 100;

/// Maximum depth of control structures across template calls. Bounds the stack.
const MAX_WALK_DEPTH: u32 = 250;

const MAX_OUTPUT_BYTES: usize = 8 << 20;

/// Maximum work of one render. Each node and function is a step, as is every 16 bytes read or
/// written.
const MAX_STEPS: usize = 2 << 20;

pub(crate) struct RenderError {
    pub(crate) message: String,
    /// True if the template reads a field that a struct lacks. That fails with any data.
    pub(crate) is_unknown_field: bool,
}

pub(crate) fn render<'a>(
    template: &'a Template,
    data: &'a dyn Object,
    tracker: Option<&'a mut Tracker>,
) -> Result<String, RenderError> {
    let mut renderer = Renderer {
        template,
        name: &template.name,
        root: Datum::Root(data),
        variables: Vec::new(),
        out: String::with_capacity(template.source.len() + 32),
        document: (template.mode == Mode::Html).then(Document::default),
        tracker,
        at: Location { offset: 0, text: "" },
        steps: 0,
        call_depth: 0,
        walk_depth: 0,
    };
    renderer.walk(&template.tree.main, &Datum::Root(data))?;
    Ok(renderer.out)
}

struct Renderer<'a> {
    template: &'a Template,
    /// The name of the template or definition being executed.
    name: &'a str,
    /// The value of `$`.
    root: Datum<'a>,
    variables: Vec<(&'a str, Datum<'a>)>,
    out: String,
    /// In HTML mode, the context at the end of `out`.
    document: Option<Document>,
    /// Set if the caller wants to know where the values are in `out`.
    tracker: Option<&'a mut Tracker>,
    /// The expression being evaluated, for errors.
    at: Location<'a>,
    steps: usize,
    call_depth: u32,
    walk_depth: u32,
}

/// An expression in the source of a template.
#[derive(Clone, Copy)]
struct Location<'a> {
    /// In bytes from the start of the source.
    offset: usize,
    text: &'a str,
}

/// The way a list of nodes ended.
#[derive(PartialEq, Eq)]
enum Flow {
    Next,
    Break,
    Continue,
}

impl<'a> Renderer<'a> {
    fn locate(&mut self, span: Span) {
        self.at = Location { offset: span.at, text: &self.template.source[span.start..span.end] };
    }

    fn error(&self, message: impl Display) -> RenderError {
        let Location { offset, text } = self.at;
        let before = &self.template.source[..offset];
        let line = before.matches('\n').count() + 1;
        let column = offset - before.rfind('\n').map_or(0, |at| at + 1);
        let position = format!("{}:{line}:{column}", self.template.name);
        let message =
            format!("template: {position}: executing {:?} at <{text}>: {message}", self.name);
        RenderError { message, is_unknown_field: false }
    }

    /// Counts one step that reads or writes `bytes`.
    fn spend(&mut self, bytes: usize) -> Result<(), RenderError> {
        self.steps += 1 + bytes / 16;
        if self.steps > MAX_STEPS {
            return Err(self.error("the template takes too long to render"));
        }
        if self.out.len() > MAX_OUTPUT_BYTES {
            return Err(self.error("the output exceeds 8 MiB"));
        }
        Ok(())
    }

    fn walk(&mut self, nodes: &'a [Node], dot: &Datum<'a>) -> Result<Flow, RenderError> {
        if self.walk_depth == MAX_WALK_DEPTH {
            return Err(self.error("exceeded maximum depth of control structures (250)"));
        }
        self.walk_depth += 1;
        let mut flows = nodes.iter().map(|node| self.node(node, dot));
        let flow = flows.find(|flow| !matches!(flow, Ok(Flow::Next))).unwrap_or(Ok(Flow::Next));
        self.walk_depth -= 1;
        flow
    }

    fn node(&mut self, node: &'a Node, dot: &Datum<'a>) -> Result<Flow, RenderError> {
        self.spend(0)?;
        match node {
            Node::Text(text) => match &mut self.document {
                Some(document) => document.write(&mut self.out, text),
                None => self.out.push_str(text),
            },
            Node::Action(pipeline) => self.action(pipeline, dot)?,
            Node::Call(call) => self.call(call, dot)?,
            Node::If(branch) | Node::With(branch) | Node::Range(branch) => {
                let outer_variables = self.variables.len();
                let value = self.pipeline(&branch.pipeline, dot)?;
                let flow = match node {
                    Node::Range(_) => self.range(branch, &value, dot),
                    _ if !value.is_true() => self.walk(&branch.otherwise, dot),
                    Node::With(_) => self.walk(&branch.body, &value),
                    _ => self.walk(&branch.body, dot),
                };
                self.variables.truncate(outer_variables);
                return flow;
            }
            Node::Break => return Ok(Flow::Break),
            Node::Continue => return Ok(Flow::Continue),
        }
        Ok(Flow::Next)
    }

    fn action(&mut self, pipeline: &'a Pipeline, dot: &Datum<'a>) -> Result<(), RenderError> {
        let value = self.pipeline(pipeline, dot)?;
        if !pipeline.variables.is_empty() {
            return Ok(());
        }
        let Some(document) = &mut self.document else {
            let start = self.out.len();
            match &value {
                Datum::Value(Value::Str(text)) => self.out.push_str(text),
                value if value.is_nil() => self.out.push_str("<no value>"),
                value => write!(self.out, "{value}").expect("writing to a string cannot fail"),
            }
            if let Some(tracker) = &mut self.tracker {
                tracker.handle_action(&value, &self.out, start);
            }
            return self.spend(self.out.len() - start);
        };
        let text = if value.is_nil() { String::new() } else { value.to_string() };
        let last = pipeline.commands.last().map(|command| &command[0].operand);
        let is_encoded = matches!(last, Some(Operand::Function(last)) if last.name == "urlquery");
        let written = document.write_value(&mut self.out, &text, is_encoded);
        self.locate(pipeline.span);
        self.spend(written.map_err(|message| self.error(message))?)
    }

    fn range(
        &mut self,
        branch: &'a Branch,
        value: &Datum<'a>,
        dot: &Datum<'a>,
    ) -> Result<Flow, RenderError> {
        let Some(mut entries) = value.entries().map(Iterator::peekable) else {
            self.locate(branch.pipeline.span);
            return Err(self.error(format_args!("range can't iterate over {value}")));
        };
        if entries.peek().is_none() {
            return self.walk(&branch.otherwise, dot);
        }
        let Pipeline { variables, assigns, .. } = &branch.pipeline;
        let outer_variables = self.variables.len();
        for (key, item) in entries {
            self.spend(0)?;
            // A single variable gets the item.
            for (name, value) in variables.iter().rev().zip([&item, &key]) {
                self.set(name, value, *assigns)?;
            }
            if self.walk(&branch.body, &item)? == Flow::Break {
                break;
            }
            self.variables.truncate(outer_variables);
        }
        Ok(Flow::Next)
    }

    fn variable(&mut self, name: &str) -> Result<&mut Datum<'a>, RenderError> {
        self.spend(self.variables.len())?;
        match self.variables.iter().rposition(|(known, _)| *known == name) {
            Some(index) => Ok(&mut self.variables[index].1),
            None if name == "$" => Ok(&mut self.root),
            None => Err(self.error(format_args!("undefined variable: {name}"))),
        }
    }

    /// Declares a variable, or assigns to an existing one.
    fn set(&mut self, name: &'a str, value: &Datum<'a>, assigns: bool) -> Result<(), RenderError> {
        if assigns {
            self.variable(name)?.clone_from(value);
        } else {
            self.variables.push((name, value.clone()));
        }
        Ok(())
    }

    fn call(&mut self, call: &'a TemplateCall, dot: &Datum<'a>) -> Result<(), RenderError> {
        self.at = Location { offset: call.at, text: &call.label };
        self.spend(call.name.len())?;
        let Template { name, tree, .. } = self.template;
        let body = tree.defined.get(&call.name).or((call.name == *name).then_some(&tree.main));
        let body =
            body.ok_or_else(|| self.error(format!("template {:?} not defined", call.name)))?;
        if self.call_depth == MAX_CALL_DEPTH {
            return Err(self.error("exceeded maximum template depth (100)"));
        }
        let dot = match &call.argument {
            Some(pipeline) => self.pipeline(pipeline, dot)?,
            None => Datum::Missing,
        };
        let root = mem::replace(&mut self.root, dot.clone());
        let variables = mem::take(&mut self.variables);
        let caller = mem::replace(&mut self.name, &call.name);
        self.call_depth += 1;
        self.walk(body, &dot)?;
        self.call_depth -= 1;
        self.root = root;
        self.variables = variables;
        self.name = caller;
        Ok(())
    }
}

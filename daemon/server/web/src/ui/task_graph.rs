//! Draws the nodes of a task from top to bottom, and marks those where points get lost.

use engine::{NodeActivity, NodeOutline};
use maud::{Html, html};

use super::text::{NAME, count, cut, number};

/// Nodes drawn, in the order of the script.
const MAX_NODES: usize = 60;

/// Marked nodes that are named above the graph.
const MAX_MARKED: usize = 10;

// Sizes in pixels.
const WIDTH: usize = 152;
const HEIGHT: usize = 52;
const SPACING: usize = 12;
const COLUMN: usize = WIDTH + SPACING;
const ROW: usize = HEIGHT + 40;
const MARGIN: usize = 2;

/// Characters of a name that fit into a node.
const LABEL: usize = 16;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Cell {
    row: usize,
    column: usize,
}

/// The top left corner of a node, in pixels.
#[derive(Clone, Copy)]
struct Corner {
    x: usize,
    y: usize,
}

pub(super) fn graph(all: &[NodeOutline]) -> Html {
    let nodes = &all[..all.len().min(MAX_NODES)];
    let cells = arrange(nodes);
    let width = cells.iter().map(|cell| cell.column * COLUMN).max().unwrap_or(0) + COLUMN;
    let height = cells.iter().map(|cell| cell.row * ROW).max().unwrap_or(0) + HEIGHT + 2 * MARGIN;
    let corner = |id: usize| Corner {
        x: MARGIN + cells[id].column * COLUMN,
        y: MARGIN + cells[id].row * ROW,
    };
    // A wide graph scrolls, or shrinks on a phone, so the marked nodes are also named above it.
    let marked =
        all.iter().map(|node| (node, assess(node))).filter(|(_, (tone, _))| !tone.is_empty());
    html! {
        ul .legend .losses {
            @for (node, (tone, summary)) in marked.take(MAX_MARKED) {
                li .(tone) { a href={ "#node-" (node.name) } { (cut(&node.name, NAME)) } ": " (summary) }
            }
        }
        div .graph tabindex="0" role="group" aria-label="Task graph" {
            svg width=(width) height=(height) viewBox={ "0 0 " (width) " " (height) } role="list" {
                g aria-hidden="true" {
                    @for (id, node) in nodes.iter().enumerate() {
                        @for next in successors(node, nodes.len()) {
                            (arrow(corner(id), corner(next), node.watchers.contains(&next)))
                        }
                    }
                }
                @for (id, node) in nodes.iter().enumerate() {
                    @let Corner { x, y } = corner(id);
                    @let (tone, summary) = assess(node);
                    g .node .(tone) id={ "node-" (node.name) } role="listitem"
                        aria-label=(describe(node, &summary, all)) transform=(format!("translate({x} {y})")) {
                        rect width=(WIDTH) height=(HEIGHT) rx="8" {}
                        text .name x="12" y=(if summary.is_empty() { 31 } else { 22 }) { (cut(&node.name, LABEL)) }
                        text x="12" y="40" { (summary) }
                        @if let Some(sent) = sent(node) {
                            text .sent x=(WIDTH / 2 - 6) y=(HEIGHT + 16) { (number(sent)) }
                        }
                    }
                }
            }
        }
        @if all.len() > nodes.len() {
            p .meta { "Showing the first " (nodes.len()) " of " (all.len()) " nodes. " code { "kapacitor show" } " lists them all." }
        }
    }
}

/// The children and watchers among the first `limit` nodes.
fn successors(node: &NodeOutline, limit: usize) -> impl Iterator<Item = usize> {
    node.children.iter().chain(&node.watchers).copied().filter(move |id| *id < limit)
}

/// Puts each node one row below its lowest parent. The first child of a node stays in its column.
fn arrange(nodes: &[NodeOutline]) -> Vec<Cell> {
    let mut cells = vec![Cell::default(); nodes.len()];
    let mut above = vec![None; nodes.len()];
    for (id, node) in nodes.iter().enumerate() {
        for next in successors(node, nodes.len()).filter(|next| *next > id) {
            if cells[next].row <= cells[id].row {
                cells[next].row = cells[id].row + 1;
                above[next] = Some(id);
            }
        }
    }
    let below =
        |parent| (0..nodes.len()).rev().filter(|id| above[*id] == parent).collect::<Vec<_>>();
    let mut open = below(None);
    let mut column = 0;
    while let Some(id) = open.pop() {
        cells[id].column = column;
        let children = below(Some(id));
        column += usize::from(children.is_empty());
        open.extend(children);
    }
    cells
}

/// An arrow between the nodes with these corners.
fn arrow(from: Corner, to: Corner, is_dashed: bool) -> Html {
    let is_next_row = to.y == from.y + ROW;
    let x1 = from.x + WIDTH / 2;
    let y1 = from.y + HEIGHT;
    let y2 = to.y - 1;
    let x2 = to.x + if is_next_row && to.x >= from.x { WIDTH / 2 } else { WIDTH - 20 };
    // A longer arrow runs between two columns, so that it passes behind no node.
    let lane = if is_next_row { x1 } else { from.x + WIDTH + SPACING / 2 };
    let path = format!("M{x1} {y1}V{}H{lane}V{}H{x2}V{y2}", y1 + 10, y2 - 15);
    html! {
        path .edge .watches[is_dashed] d=(path) {}
        path .arrow d=(format!("M{x2} {y2}l-4 -7h8z")) {}
    }
}

/// The number of messages that a node has sent to each child. The root of a batch task sends none.
fn sent(node: &NodeOutline) -> Option<u64> {
    let sends = !node.children.is_empty() && node.kind != "batch";
    if sends { node.activity.as_ref().map(|activity| activity.emitted) } else { None }
}

/// Returns the CSS class and the second line of a node. A class marks a node that loses points.
fn assess(node: &NodeOutline) -> (&'static str, String) {
    let Some(NodeActivity { received, emitted, errors, alerts, .. }) = &node.activity else {
        return ("", String::new());
    };
    let is_filter = ["from", "where", "sample"].contains(&&*node.kind);
    match (&*node.kind, *received, *emitted) {
        _ if *errors > 0 => ("critical", count(*errors as usize, "error")),
        _ if let Some(alerts) = alerts => ("", count(*alerts as usize, "event")),
        ("batch", ..) => ("", String::new()),
        ("stream", 0, _) => ("warning", "no matching points".to_owned()),
        ("query", _, 0) => ("warning", "no results yet".to_owned()),
        ("query" | "stats", _, emitted) => ("", format!("{} out", number(emitted))),
        (_, 1.., 0) if !node.children.is_empty() => ("warning", "no output".to_owned()),
        (_, received, emitted) if is_filter && emitted < received => {
            ("", format!("filters out {}", number(received - emitted)))
        }
        (_, received, _) => ("", format!("{} in", number(received))),
    }
}

/// A node and its edges, for screen readers.
fn describe(node: &NodeOutline, summary: &str, all: &[NodeOutline]) -> String {
    let next: Vec<_> =
        successors(node, all.len()).take(MAX_NODES).map(|id| &*all[id].name).collect();
    let sends = match sent(node) {
        _ if next.is_empty() => String::new(),
        Some(sent) => format!("; sends {sent} to {}", next.join(", ")),
        None => format!("; leads to {}", next.join(", ")),
    };
    format!("{}: {summary}{sends}", node.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(kind: &str, children: &[usize]) -> NodeOutline {
        let name = kind.into();
        let kind = kind.to_owned();
        let children = children.to_vec();
        NodeOutline { name, kind, children, watchers: Vec::new(), activity: None }
    }

    #[test]
    fn each_node_has_its_own_cell_below_its_parents() {
        // The children of each node, and its row and column.
        let cases: [&[(&[usize], usize, usize)]; 3] = [
            &[(&[1], 0, 0), (&[2, 3], 1, 0), (&[], 2, 0), (&[], 2, 1)],
            &[(&[1, 2], 0, 0), (&[4], 1, 0), (&[3], 1, 1), (&[4], 2, 1), (&[], 3, 1)],
            &[(&[1, 2], 0, 0), (&[2], 1, 0), (&[99], 2, 0)],
        ];
        for case in cases {
            let nodes: Vec<_> = case.iter().map(|(children, ..)| node("eval", children)).collect();
            let expect = case.iter().map(|(_, row, column)| Cell { row: *row, column: *column });
            assert_eq!(arrange(&nodes), expect.collect::<Vec<_>>());
        }
    }

    #[test]
    fn nodes_that_lose_points_are_marked() {
        for (kind, received, emitted, errors, expect) in [
            ("stream", 0, 0, 0, ("warning", "no matching points")),
            ("query", 0, 0, 0, ("warning", "no results yet")),
            ("where", 0, 0, 0, ("", "0 in")),
            ("where", 9, 0, 0, ("warning", "no output")),
            ("where", 9, 2, 0, ("", "filters out 7")),
            ("window", 9, 2, 0, ("", "9 in")),
            ("eval", 9, 2, 7, ("critical", "7 errors")),
        ] {
            let activity = NodeActivity { received, emitted, errors, ..NodeActivity::default() };
            let (tone, text) =
                assess(&NodeOutline { activity: Some(activity), ..node(kind, &[1]) });
            assert_eq!((tone, &*text), expect, "{kind}");
        }
    }
}

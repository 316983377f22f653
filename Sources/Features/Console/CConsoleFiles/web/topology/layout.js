// Places the nodes of a directed graph in rows, so that its edges point downwards (Sugiyama's method, with one sweep).

const GAP = 20;
const ROW_GAP = 30;

/**
 * `nodes` have a `width`, a `height` and `successors`, which are elements of `nodes`. Returns the size of the drawing, a box
 * with `x` and `y` for each node, and the points of each edge. An edge has a lane of its own in each row that it passes.
 */
export function layOut(nodes) {
  const depths = depthsOf(nodes);
  const rows = [];
  const addBox = (depth, box) => {
    (rows[depth] ??= []).push(box);
    return box;
  };
  const boxes = new Map(nodes.map(node =>
    [node, addBox(depths.get(node), { node, width: node.width, height: node.height, parents: [] })]));

  const routes = nodes.flatMap(node => node.successors.map(successor => {
    const route = [boxes.get(node)];
    for (let depth = depths.get(node) + 1; depth < depths.get(successor); depth++) {
      route.push(addBox(depth, { width: 0, height: 0, parents: [route.at(-1)] }));
    }
    if (depths.get(successor) > depths.get(node)) boxes.get(successor).parents.push(route.at(-1));
    return [...route, boxes.get(successor)];
  }));

  const size = placeRows(rows);
  return { ...size, boxes: [...boxes.values()], edges: routes.map(pointsOf) };
}

/** A node's depth is the length of the longest path to it. A client may send a cycle: its nodes go below all others. */
function depthsOf(nodes) {
  const unseenParents = new Map(nodes.map(node => [node, 0]));
  for (const successor of nodes.flatMap(node => node.successors)) {
    unseenParents.set(successor, unseenParents.get(successor) + 1);
  }
  const depths = new Map();
  let depth = 0;
  for (let row = nodes.filter(node => unseenParents.get(node) === 0); row.length > 0; depth++) {
    const next = [];
    for (const node of row) {
      depths.set(node, depth);
      for (const successor of node.successors) {
        unseenParents.set(successor, unseenParents.get(successor) - 1);
        if (unseenParents.get(successor) === 0) next.push(successor);
      }
    }
    row = next;
  }
  for (const node of nodes.filter(node => !depths.has(node))) depths.set(node, depth++);
  return depths;
}

const middle = box => box.x + box.width / 2;
const mean = values => values.reduce((sum, value) => sum + value, 0) / (values.length || 1);

/** Puts each box as nearly below its parents as its neighbors allow. */
function placeRows(rows) {
  let top = 0;
  for (const row of rows) {
    const wanted = new Map(row.map(box => [box, mean(box.parents.map(middle))]));
    row.sort((left, right) => wanted.get(left) - wanted.get(right));
    const rowHeight = Math.max(...row.map(box => box.height));
    let free = -Infinity;
    for (const box of row) {
      box.x = Math.max(free, wanted.get(box) - box.width / 2);
      box.y = top;
      box.rowEnd = top + rowHeight;
      free = box.x + box.width + GAP;
    }
    // The boxes have made room for each other only to the right.
    const drift = mean(row.map(box => middle(box) - wanted.get(box)));
    for (const box of row) box.x -= drift;
    top += rowHeight + ROW_GAP;
  }
  const left = Math.min(...rows.map(row => row[0].x));
  for (const box of rows.flat()) box.x -= left;
  return { width: Math.max(...rows.map(row => row.at(-1).x + row.at(-1).width)), height: top - ROW_GAP };
}

function pointsOf(route) {
  const [first, last] = [route[0], route.at(-1)];
  const lanes = route.slice(1, -1).flatMap(lane => [[lane.x, lane.y], [lane.x, lane.rowEnd]]);
  return [[middle(first), first.y + first.height], [middle(first), first.rowEnd], ...lanes, [middle(last), last.y]];
}

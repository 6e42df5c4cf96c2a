# SPDX-License-Identifier: Apache-2.0
"""PyTorch Geometric with a mean over the nodes of graphs of unequal size."""
import importlib

import torch

import ebsp.torch as ebsp
import tiny


def draw_graph(n):
    return pyg.data.Data(torch.randn(n, 4), torch.randint(n, (2, 2 * n)),
                         y=torch.randn(n, 1))


def compute_loss(graphs):
    ebsp.weigh(graphs.num_nodes)
    return (model(graphs.x, graphs.edge_index) - graphs.y).square().mean()


tiny.allow_torchscript()
pyg = importlib.import_module("torch_geometric")
torch.manual_seed(0)
model = pyg.nn.GCNConv(4, 1)
loader = pyg.loader.DataLoader([draw_graph(3 + i % 7) for i in range(32)], 8,
                               shuffle=True)
tiny.fit(ebsp.join, model, loader, compute_loss, epochs=2)

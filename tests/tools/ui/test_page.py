"""The page in Chromium. Each test also fails on a line in the console, or on a request elsewhere."""

import asyncio
import json
import re
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, redirect_stdout
from pathlib import Path

import pytest
import pytest_asyncio
from playwright.async_api import Browser, expect
from testkit.browser import berth_ui, chromium, opened, saved_page, scheduler_with_ui
from testkit.drivers.recordings import taped_world
from testkit.gpu_teams import CONFIG, job, played, queue, short_gang
from testkit.live import manifests
from testkit.live.quotas import GPU, a_gpu_node, a_quota, team_pods
from testkit.live.scene import Scene
from testkit.servers.clusters import EmbeddedCluster
from testkit.views import dump_of
from testkit.worlds import SIX_NODES, a_workload

from berth.api.json_objects import merge_patch
from berth.cli.commands.simulate import simulate
from berth.testing import a_node, a_pod, a_pod_group
from berth.testing.world_api import AnyObject, manifest_of

pytestmark = pytest.mark.asyncio(loop_scope="module")

EXAMPLE = SIX_NODES / "now.yaml", SIX_NODES / "indexer.yaml"
CAUSE = "No node has 2 CPU free, although the nodes together do."
UNHURRIED = "--time=100s"
IS_UNCOVERED = """element => {
    const { left, top, width, height } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(left + width / 2, top + height / 2));
}"""


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def browser() -> AsyncIterator[Browser]:
    async with chromium() as started:
        yield started


@pytest.fixture(scope="module")
def example(tmp_path_factory: pytest.TempPathFactory) -> str:
    return saved_page(tmp_path_factory.mktemp("page"), "explain", "-A", *EXAMPLE, UNHURRIED)


def a_file(folder: Path, *objects: AnyObject) -> Path:
    content = {"apiVersion": "v1", "kind": "List", "items": list(map(manifest_of, objects))}
    (folder / "cluster.json").write_text(json.dumps(content, ensure_ascii=False), encoding="utf-8")
    return folder / "cluster.json"


async def skip_time(page, seconds):
    await page.evaluate("ms => { const now = Date.now; Date.now = () => now() + ms; }", 1000 * seconds)


@asynccontextmanager
async def stalled(page, pattern):
    """Hold the matching requests without an answer, as a frozen server does."""
    held = asyncio.Queue()
    await page.route(pattern, held.put, times=1)
    request = await held.get()
    yield
    await request.continue_()


async def test_each_remedy_is_drawn_so_that_the_pod_fits(browser: Browser, example: str) -> None:
    overhang = "bar => bar.lastChild.getBoundingClientRect().right - bar.firstChild.getBoundingClientRect().right"
    events = {"to 1.75": "indexer comes", "priority": "leaves", "516m": "shrinks", "one more node": "new node"}
    async with opened(browser, example) as page:
        await expect(page.locator(".bar .refusal")).to_have_text(["250m short"] * 6)
        assert await page.locator(".track").first.evaluate(overhang) > 10
        for remedy, event in events.items():
            await page.locator("#details").get_by_role("button", name=remedy).click()
            await expect(page.locator("#drawn")).to_contain_text(remedy)
            await expect(page.locator(".bar:has(.placed)")).to_contain_text(event)
            assert await page.locator(".track:has(.placed)").evaluate(overhang) < 1
        await page.get_by_role("button", name="move 1 pod").click()
        await expect(page.locator(".touched")).to_have_count(2)
        await expect(page.locator(".bar:not(:has(.placed)) .changed")).to_have_text("web")
        await page.get_by_role("button", name="Show", pressed=True).click()
        await expect(page.locator(".touched")).to_have_count(0)


async def test_the_page_of_one_pod_shows_its_answer_and_no_cluster(browser: Browser, tmp_path: Path) -> None:
    async with opened(browser, saved_page(tmp_path, "explain", "indexer", *EXAMPLE, "--time=0")) as page:
        await expect(page).to_have_title("indexer · Berth")
        await expect(page.locator(".cause").first).to_contain_text("2 CPU free")
        await expect(page.locator("#answer pre").last).to_contain_text("Evidence")
        await expect(page.locator("main")).to_be_hidden()
        await page.keyboard.press("Escape")


async def test_the_keyboard_is_enough(browser: Browser, example: str) -> None:
    async with opened(browser, example) as page:
        for key in ("Escape", *["Tab"] * 5, "ArrowDown", "ArrowRight", "ArrowRight", "Enter"):
            await page.keyboard.press(key)
        await expect(page.locator("#details")).to_contain_text("It went to node-02")
        await expect(page.locator("#details")).to_be_focused()
        await page.keyboard.press("Escape")
        await expect(page.get_by_role("link", name="web-2: 600m CPU")).to_be_focused()
        await page.keyboard.type("/web-1")
        await expect(page.locator("#found a")).to_have_count(10)
        await page.keyboard.press("Enter")
        await expect(page.locator("#details h2")).to_have_text("web-1")


async def test_hostile_names_stay_text_and_fit_on_a_dark_phone(browser: Browser, tmp_path: Path) -> None:
    name = "<img src=x onerror=alert(1)></script><!--\\1 ü&%" + "x" * 200
    source = a_file(tmp_path, a_node(name, cpu="1"), a_pod("<b>" + "y" * 200, cpu="2"))
    url = saved_page(tmp_path, "explain", "-A", source)
    async with opened(browser, url, viewport={"width": 400, "height": 800}, color_scheme="dark") as page:
        await expect(page.locator(".verdicts a")).to_have_text(name)
        assert await page.evaluate("() => [document.documentElement.scrollWidth, document.images.length]") == [400, 0]
        await page.click(".name a")
        await expect(page.locator("#details h2")).to_have_text(name)
        await expect(page.locator("#details h2")).to_be_in_viewport()
        await expect(page.locator("body")).to_have_css("background-color", "rgb(14, 19, 27)")


async def test_a_simulation_shows_each_configuration_before_and_after(browser: Browser, tmp_path: Path) -> None:
    url = saved_page(tmp_path, "simulate", *EXAMPLE, "--anew", "--config=default", f"--config={SIX_NODES}/pack.yaml")
    async with opened(browser, url) as page:
        await expect(page.locator("#tables tr", has_text="wait at the end").locator("td")).to_contain_text(
            ["1", "none"]
        )
        await page.click("#causes a")
        await expect(page.locator(".cause")).to_contain_text(CAUSE)
        await page.get_by_role("button", name="pack.yaml").click()
        await expect(page.locator(".cause")).to_contain_text("It went to node-")
        await expect(page.locator("#before .free")).to_have_text(["1750m free"] * 6)
        await expect(page.locator("#board .free").last).to_have_text("3550m free")
        await page.locator("#board").get_by_role("link", name="web-2:").click()
        await expect(page.locator("#details")).to_contain_text("may have changed since the decision")


async def test_many_nodes_are_a_map_and_a_gang_is_one_cause(browser: Browser, tmp_path: Path) -> None:
    gang = a_workload("Job", "job", parallelism=2, pod={"schedulingGroup": {"podGroupName": "job"}})
    nodes = (a_node(f"n{number}", cpu="4") for number in range(201))
    with berth_ui(a_file(tmp_path, *nodes, a_pod(cpu="3", on="n77"), a_pod_group(min_count=3), gang)) as url:
        async with opened(browser, url) as page:
            await expect(page.locator("#causes li")).to_contain_text("Its gang job is not complete")
            await expect(page.locator(".map a")).to_have_count(201)
            await expect(page.locator(".map a").first).to_have_accessible_name("n77: 75 % requested, 1 CPU free")
            await page.locator(".map a").first.click()
            await expect(page.locator(".piece")).to_have_text("web")


async def test_real_names_are_short_and_nodes_show_their_places(browser: Browser, tmp_path: Path) -> None:
    def node(number: int, cpu: str, **spec: object) -> AnyObject:
        labels = {"topology.kubernetes.io/zone": f"eu-{number}", "karpenter.sh/nodepool": f"c{cpu}"}
        return merge_patch(manifest_of(a_node(f"ip-{number}.ec2.internal", cpu=cpu, labels=labels)), {"spec": spec})

    nodes = node(1, "2"), node(2, "8", taints=[{"key": "gpu", "value": "yes", "effect": "NoSchedule"}])
    search = merge_patch(a_workload("Deployment", "indexer", cpu="3", replicas=2), {"metadata": {"namespace": "find"}})
    source = a_file(
        tmp_path, *nodes, search, a_workload("Job", "train", cpu="9"), a_workload("Job", "later", suspend=True)
    )
    widths = "bars => bars.map(bar => bar.offsetWidth)"
    with berth_ui(source, UNHURRIED) as url:
        async with opened(browser, url) as page:
            await expect(page.locator("#causes a")).to_have_text(["indexer \N{MULTIPLICATION SIGN} 2", "train"])
            await expect(page.locator("#causes li").last).to_contain_text("Job default/later is suspended")
            await expect(page.locator(".name small")).to_have_text(["c2 · eu-1", "c8 · eu-2", "taint gpu=yes"])
            small, large = await page.locator(".track .size").evaluate_all(widths)
            assert small == large
            await page.get_by_role("button", name="to scale").click()
            small, large = await page.locator(".track .size").evaluate_all(widths)
            assert large == pytest.approx(4 * small, abs=4)
            await page.get_by_role("button", name="by zone").click()
            await expect(page.locator(".group b")).to_have_text(["eu-1", "eu-2"])
            await page.select_option("#namespace", "find")
            await expect(page.locator("#causes a")).to_have_count(1)
            await page.click("#causes a")
            await expect(page.locator(".repairs li", has_text="off ip-2")).to_contain_text("places 2 of 2 pods")
            await page.get_by_role("button", name="off ip-2").click()
            await expect(page.locator("#drawn")).not_to_contain_text("internal")
            await expect(page.locator("#details")).not_to_contain_text("--all")
            await expect(page.locator(".repairs pre").first).to_contain_text("ip-2.ec2.internal")


async def test_two_clicks_in_a_recording_show_cause_and_remedy(browser: Browser, tmp_path: Path) -> None:
    world, tape = taped_world()
    for name in ("n1", "n2"):
        world.set_node(a_node(name, cpu="3"))
        world.placed(a_pod(f"web-{name}", cpu="1600m"))
    world.add(a_pod("indexer", cpu="2")).reported()
    with berth_ui(tape.save(tmp_path), UNHURRIED) as url:
        async with opened(browser, url) as page:
            await expect(page.locator("#log span")).to_have_text(["no node", "→ n2", "→ n1"])
            await page.click("#causes a")
            await expect(page.locator(".cause")).to_contain_text(CAUSE)
            await page.get_by_role("button", name="from 2 to 1.4").click()
            await expect(page.locator(".placed")).to_have_text("indexer")


async def test_the_schedulers_page_follows_the_cluster_until_it_ends(browser: Browser, tmp_path: Path) -> None:
    with scheduler_with_ui(tmp_path, manifests.a_node("small", cpu="1")) as (scene, url, options):
        scene.create(manifests.a_pod("indexer", cpu="2"))
        scene.unschedulable("indexer", "0/1")
        async with opened(browser, url, tolerated="net::ERR_", **options) as page:
            await expect(page.locator("#causes")).to_contain_text("It requests")
            await page.fill("#find", "dex")
            await page.click("#found a")
            await expect(page.locator(".repairs")).to_contain_text("lower the CPU request from 2 to 1")
            await expect(page.locator("#details dl")).to_contain_text("waits for an event")
            scene.create(manifests.a_node("tiny", cpu="500m"))
            await expect(page.locator("#details")).to_contain_text("The cluster has changed since the search")
            await skip_time(page, 5)
            await expect(page.locator(".verdicts")).to_contain_text("tiny")
            await expect(page.locator(".repairs")).to_contain_text("from 2 to 1")
            scene.create(manifests.a_node("medium", cpu="1500m"))
            await skip_time(page, 5)
            await expect(page.locator(".cause")).to_contain_text("1.5")
            assert not re.search(r"from 2 to 1(?!\.5)", await page.inner_text("#details"))
            await skip_time(page, 600)  # the pause between two searches
            await expect(page.locator(".repairs")).to_contain_text("lower the CPU request from 2 to 1.5")
            for name in ("small", "tiny", "medium"):
                scene.api.delete(f"/api/v1/nodes/{name}")
            scene.create(manifests.a_node("large"))
            await expect(page.locator("#log span").first).to_have_text("→ large")
            await expect(page.locator(".cause")).to_contain_text("to large")
            await expect(page.locator(".name")).to_have_text(["large"])
            scene.delete_pod("indexer")
            await expect(page.locator("#details .tag")).to_have_text("gone")
            await expect(page.get_by_role("alert")).to_be_hidden()
            scene.close()
            await expect(page.get_by_role("alert")).to_contain_text("the server does not answer")


async def test_a_stalled_cluster_shows_in_the_age_and_the_banner_covers_no_button(browser, tmp_path):
    with EmbeddedCluster(tmp_path) as cluster:
        Scene(cluster, tmp_path).create(manifests.a_node("small", cpu="1"), manifests.a_pod("indexer", cpu="2"))
        with ExitStack() as stack:
            url = await asyncio.to_thread(stack.enter_context, berth_ui(f"--kubeconfig={cluster.kubeconfig}"))
            async with opened(browser, url, viewport={"width": 400, "height": 500}) as page:
                await page.click("#causes a")
                await expect(page.locator(".repairs")).to_be_visible()
                await expect(page.locator("#age .tag:not(.warm)")).to_have_text(re.compile(r"updated \d+s ago"))
                async with stalled(page, "**/state?*"):
                    await skip_time(page, 1800)
                    await expect(page.locator("#age .warm")).to_have_text(re.compile(r"updated 30m(\d+s)? ago"))
                    await expect(page.get_by_role("alert")).to_contain_text("no current data has come")
                    await page.locator("#details .head").evaluate("head => head.scrollIntoView()")
                    await expect(page.get_by_role("alert")).to_be_in_viewport(ratio=0.9)
                    assert await page.get_by_role("button", name="Close").evaluate(IS_UNCOVERED)
                await expect(page.get_by_role("alert")).to_be_hidden()


async def test_the_queues_of_teams_are_drawn(browser: Browser, tmp_path: Path) -> None:
    quotas = a_quota("a", 2, 6), a_quota("b", {GPU: "<b>two</b>"})
    objects = a_gpu_node("n"), *quotas, *team_pods("a", 4, 2)
    config = Path(__file__).parents[3] / "examples" / "quotas" / "scheduler.yaml"
    async with opened(
        browser, saved_page(tmp_path, "simulate", a_file(tmp_path, *objects), "--config", config)
    ) as page:
        first = page.locator("#teams > li").first
        await expect(first).to_contain_text("nvidia.com/gpu: 6 used, 2 guaranteed, 4 borrowed, 6 at most")
        await expect(first).to_contain_text("1 pod waits")
        owned, borrowed = [await first.locator(each).bounding_box() for each in (".owned", ".borrowed")]
        assert borrowed["width"] == pytest.approx(2 * owned["width"], abs=1)
        await expect(page.locator("#quota-notes")).to_contain_text("'<b>two</b>' must be a quantity")


async def test_nodes_are_grouped_by_rack(browser: Browser, tmp_path: Path) -> None:
    folder = Path(__file__).parents[3] / "examples" / "racks"
    words = folder / "nodes.yaml", folder / "train.yaml", f"--config={folder}/scheduler.yaml"
    async with opened(browser, saved_page(tmp_path, "simulate", *words)) as page:
        await expect(page.locator("#board .group b")).to_have_text(["a/a1", "a/a2", "b/b1", "b/b2"])
        await page.get_by_role("button", name="all", exact=True).click()
        await expect(page.locator("#board .group")).to_have_count(0)


async def test_a_queue_leads_to_its_jobs_and_nodes_show_teams_and_borrowed_pods(
    browser: Browser, tmp_path: Path
) -> None:
    pods = *team_pods("a", 3, 2), *team_pods("b", 1, 1)
    objects = a_gpu_node("n"), a_node("no-gpu"), a_quota("a", 2), a_quota("b", 6), *pods
    config = Path(__file__).parents[3] / "examples" / "quotas" / "scheduler.yaml"
    url = saved_page(tmp_path, "simulate", a_file(tmp_path, *objects), "--config", config)
    async with opened(browser, url) as page:
        await expect(page.locator("#board .name a")).to_have_text(["n"])
        await expect(page.locator("#job-table tr:has(td)")).to_have_count(4)
        await page.locator("#teams").get_by_role("link", name="a", exact=True).click()
        await expect(page.locator("#job-table tr:has(td)")).to_have_count(3)
        await expect(page.locator("#job-table tr", has_text="borrows").first).to_contain_text("reclaim could evict it")
        await expect(page.get_by_label("Used GPUs").locator("li")).to_have_text(["6 a", "1 b"])
        await expect(page.locator("#board .piece")).to_have_text([re.compile(f"^{team}") for team in "aaab"])
        await expect(page.locator("#board .piece.on-loan")).to_have_count(2)


async def test_each_click_on_a_job_brings_its_answer_onto_the_screen(browser, tmp_path):
    world = played(a_gpu_node("n"), *(queue(name, deserved=1) for name in "abcdefgh"), job("a", "wide", 1, 9))
    (tmp_path / "d.jsonl.zst").write_bytes(dump_of(world))
    async with opened(browser, saved_page(tmp_path, "explain", "-A", tmp_path / "d.jsonl.zst")) as page:
        for _ in range(2):
            await page.evaluate("scrollTo(0, 0)")
            await page.locator("#job-table").get_by_role("link", name="job/wide").click()
            await expect(page.locator("#details .cause")).to_be_in_viewport(ratio=1)


async def test_jobs_sort_by_turn_and_position_and_one_above_the_limit_says_so(browser, tmp_path):
    jobs = job("a", "runs", 4), job("b", "other", 5), job("a", "huge", 5), job("a", "older", 2), job("a", "newer", 2)
    world = played(a_gpu_node("n", 4), queue("a", capability=4), queue("b"), *jobs)
    (tmp_path / "d.jsonl.zst").write_bytes(dump_of(world))
    async with opened(browser, saved_page(tmp_path, "explain", "-A", tmp_path / "d.jsonl.zst")) as page:
        await expect(page.locator("#job-table td .queue")).to_have_text(["b", "a", "a", "a", "a"])
        await expect(page.locator("#job-table td .position")).to_have_text(["1", "1", "2", "-", "-"])
        await expect(page.locator("#job-table tr", has_text="job/huge")).to_contain_text("larger than its queue's")


async def test_a_simulation_of_64_nodes_has_charts_and_tables_on_two_screens(browser, tmp_path):
    rows = (f"job-{number},team-{number % 2},{number}m,2h,8,8\n" for number in range(9))
    (tmp_path / "jobs.csv").write_text("name,team,arrival,run time,members,gpu\n" + "".join(rows))
    nodes = a_file(tmp_path, *(a_gpu_node(f"n{number}", 8) for number in range(64)))
    async with opened(browser, saved_page(tmp_path, "simulate", nodes, tmp_path / "jobs.csv", "--until=1h")) as page:
        await expect(page.get_by_label("Used GPUs").locator("li")).to_have_text(["256 team-0", "256 team-1"])
        await expect(page.locator("#gpus")).to_contain_text("1 job waits for 64 GPUs")
        await expect(page.locator("#gpus")).to_be_in_viewport(ratio=1)
        await expect(page.locator(".strip")).to_have_count(64)
        await expect(page.get_by_role("img", name="The cluster has 512.").locator("path")).to_have_count(2)
        await expect(page.locator("#tables tr", has_text="team-0").first).to_contain_text("4/5")
        await expect(page.locator("#summary")).to_be_hidden()
        assert await page.evaluate("document.documentElement.scrollHeight") < 2 * 1000


async def test_manifests_name_the_command_that_schedules_them(browser, tmp_path):
    source = a_file(tmp_path, a_node("cpu-only"), a_gpu_node("n", 8), a_workload("Job", "train"))
    with berth_ui(source, "--namespace=a", "--config=default", "--port=0") as url:
        async with opened(browser, url) as page:
            command = f"simulate {source} --namespace=a --config=default -o html > simulation.html"
            await expect(page.locator("#unscheduled code")).to_contain_text(command)
            await expect(page.locator("#resources").get_by_role("button", pressed=True)).to_have_text(GPU)


async def test_a_gang_below_its_minimum_stands_out(browser, tmp_path):
    (tmp_path / "d.jsonl.zst").write_bytes(dump_of(short_gang()))
    async with opened(browser, saved_page(tmp_path, "explain", "-A", tmp_path / "d.jsonl.zst")) as page:
        await expect(page.locator("#job-table .warm")).to_contain_text("gang lacks")
        await expect(page.locator("#job-table")).to_contain_text("3/4")


async def test_with_queues_the_page_begins_with_gpus_and_jobs_and_shows_held_room(browser, tmp_path):
    jobs = job("a", "tune", 1, 2), job("a", "train", 2, 8), job("a", "small", 2)
    world = played(a_gpu_node("n1", 8), a_gpu_node("n2", 8), queue("a", deserved=16), *jobs)
    (tmp_path / "d.jsonl.zst").write_bytes(dump_of(world))
    async with opened(browser, saved_page(tmp_path, "explain", "-A", tmp_path / "d.jsonl.zst")) as page:
        names = page.locator("#job-table td:first-child")
        await expect(page.locator("section:visible").first).to_contain_text("2 of 16 GPUs used")
        await expect(page.get_by_label("Idle GPUs").locator("li")).to_have_text(
            ["14 reserved for waiting jobs", "0 free"]
        )
        await expect(page.locator("#teams")).to_contain_text("for 18 GPUs, oldest wait")
        await expect(page.locator("section:visible").nth(1)).to_have_id("jobs")
        await expect(page.locator("#board .aside")).to_have_text(["reserved for job/train"] * 2)
        await expect(page.locator("#room")).to_contain_text("14 more are reserved")
        await page.get_by_role("button", name="Job", exact=True).click()
        await expect(names).to_have_text(["job/small", "job/train", "job/tune"])
        await page.get_by_role("button", name="Job ↑").click()
        await expect(names).to_have_text(["job/tune", "job/train", "job/small"])
        await page.get_by_label("Filter the jobs").fill("reserved job/train SMALL")
        await expect(names).to_have_text(["job/small"])


@pytest.fixture(scope="module")
def busy(tmp_path_factory):
    """The manual's example: a gang waits behind another one, and the cluster's only idle GPUs are reserved."""
    sources = (CONFIG.parents[1] / "busy" / name for name in ("cluster.yaml", "jobs.csv"))
    return saved_page(tmp_path_factory.mktemp("busy"), "simulate", *sources, f"--config={CONFIG}", "--until=5h")


async def test_a_job_has_one_name_and_the_details_suggest_no_flag(browser, busy):
    async with opened(browser, busy) as page:
        await expect(page.locator("#job-table tr", has_text="job/finetune")).to_contain_text("behind job/embed")
        await expect(page.locator("#teams")).to_contain_text("a reservation for job/depth in vision")
        await expect(page.locator("#teams")).to_contain_text("in line: job/embed in language")
        await expect(page.locator("#causes")).to_contain_text("job/embed")
        for name in ("embed", "finetune", "depth"):
            await page.locator("#job-table").get_by_role("link", name=f"job/{name}").click()
            await expect(page.locator("#details .cause")).to_contain_text(name)
            assert not re.search(r"podgroup/|group \w+/|--all", await page.inner_text("main"))


async def test_reserved_gpus_are_never_called_free(browser, busy):
    async with opened(browser, busy) as page:
        await expect(page.get_by_label("Idle GPUs").locator("li")).to_contain_text(["6 reserved", "0 free"])
        await expect(page.locator("#causes")).to_contain_text("6 of the cluster's 128 are idle, and those are reserved")
        await page.locator("#job-table").get_by_role("link", name="job/depth").click()  # it may bypass the reservation
        await expect(page.locator("#details")).to_contain_text("at most 6 idle")
        assert not re.search(r"6 free|free is 6|are free", await page.inner_text("main"))
        await page.evaluate("location.hash = 'node=gpu-14'")
        await expect(page.locator("#details tr", has_text=GPU).first.locator("td")).to_have_text([GPU, "8", "0", "6"])
        await expect(page.locator("#details")).to_contain_text("Resources are reserved for job/navigate.")
        assert "free is 6" not in await page.text_content("#data"), "in the answers about the other members"


async def test_a_simulation_has_the_dates_of_its_jobs_and_one_value_for_a_wait(browser, busy):
    async with opened(browser, busy) as page:
        await expect(page.locator("#job-table tr", has_text="job/navigate")).to_contain_text("1h30m")  # it was evicted
        await expect(page.locator("#job-table tr", has_text="job/embed").first).to_contain_text("2h30m")
        assert "oldest wait" not in await page.inner_text("main")
        dates = set(re.findall(r" (2026-\d\d-\d\d)T", await page.text_content("#data")))
        assert dates == {"2026-03-02"}


async def test_a_queue_says_what_its_percentages_mean(browser, busy):
    async with opened(browser, busy) as page:
        await expect(page.locator("#teams .share")).to_contain_text(
            ["It borrows 6.3 % of the cluster, and has borrowed 3.3 % on average", "has borrowed 0.1 % of the cluster"]
        )


async def test_the_search_finds_the_names_on_the_page_and_enter_needs_no_pause(browser, busy):
    async with opened(browser, busy) as page:
        links = page.locator("#job-table .job a, #board .name a, #teams li > div:first-child a")
        shown = await links.evaluate_all("links => links.map(link => [link.textContent, link.hash])")
        for name, address in (*shown[:2], *shown[12:14], shown[-1]):
            await page.fill("#find", name)
            await page.keyboard.press("Enter")
            await expect(page).to_have_url(busy + address)


async def test_enter_opens_the_typed_name_and_not_the_matches_of_its_beginning(browser, tmp_path):
    pods = (a_pod(name, on="n") for name in ("frag-4", "frag-47"))
    workloads = a_workload("Deployment", "giant", cpu="99"), a_workload("Job", "later", suspend=True)
    with berth_ui(a_file(tmp_path, a_node("n"), *pods, *workloads), "--time=0") as url:
        async with opened(browser, url) as page:
            await expect(page.locator("#causes a")).to_have_text("giant")
            await page.fill("#find", "frag-4")
            await expect(page.locator("#found a")).to_have_text(["frag-4", "frag-47"])
            await page.keyboard.type("7\n")
            await expect(page.locator("#details h2")).to_have_text("frag-47")
            shown = {"pod/frag-4": "^frag-4$", "deployment/giant": "^giant", "job/later": "later", "node/n": "^n$"}
            for name, title in {**shown, "podgroup/giant": "^giant"}.items():
                await page.fill("#find", name)
                await page.keyboard.press("Enter")
                await expect(page.locator("#details h2")).to_have_text(re.compile(title))
            await page.fill("#find", "default/n")
            await expect(page.locator("#found")).to_have_text("Nothing has this name.")


async def test_the_table_of_jobs_begins_with_the_next_job(browser, busy):
    async with opened(browser, busy) as page:
        first = page.locator("#job-table tr:has(td)").first
        await expect(first.locator(".tag")).to_have_text("next")
        await expect(page.locator("#job-table .tag")).to_have_count(1)
        await expect(page.locator("#teams")).to_contain_text(
            f"1st queue in line: {await first.locator('.job').inner_text()}"
        )
        assert re.findall(r"(\w+) queue in line", await page.inner_text("#job-table")) == ["2nd", "3rd", "4th"]


async def test_an_evicted_pod_has_an_explanation_that_leads_to_its_replacement(browser, busy):
    async with opened(browser, busy) as page:
        await page.locator("#log li", has_text="evicted").first.get_by_role("link").first.click()
        await expect(page.locator("#details .cause")).to_have_text(re.compile("^It was evicted from gpu-.* reclaimed "))
        await page.locator("#details p", has_text="Its replacement").get_by_role("link").click()
        await expect(page.locator("#details .head .tag")).to_have_text(re.compile("waiting|bound"))
        await page.locator("#log li").last.get_by_role("link").first.click()
        await expect(page.locator("#details .cause")).to_be_visible()


@pytest.mark.parametrize(("output", "table"), [("report", ".scrolls"), ("html", "#tables > div.wide .scrolls")])
async def test_the_names_of_teams_stay_in_view_and_push_no_column_away(browser, tmp_path, output, table):
    team = "a-team-with-a-name-of-forty-five-characters-x"
    (tmp_path / "jobs.csv").write_text(f"name,team,arrival,run time,gpu\none,{team},0m,1h,8\ntwo,b,0m,1h,8\n")
    sources = str(a_file(tmp_path, a_gpu_node("n", 8))), str(tmp_path / "jobs.csv")
    with (tmp_path / "page.html").open("w") as file, redirect_stdout(file):
        assert simulate([*sources, "--config=default", f"--config={SIX_NODES}/pack.yaml", "-o", output]) == 0
    async with opened(browser, (tmp_path / "page.html").as_uri(), viewport={"width": 1280, "height": 800}) as page:
        box = page.locator(table).first
        name = box.get_by_text(team).first
        assert (await name.bounding_box())["width"] < 150
        assert await box.evaluate("box => box.scrollWidth <= box.clientWidth")
        await page.set_viewport_size({"width": 400, "height": 800})
        await box.scroll_into_view_if_needed()
        assert await box.evaluate("box => (box.scrollLeft = box.scrollWidth, box.scrollLeft)") > 0
        assert await name.evaluate(IS_UNCOVERED)


async def test_the_jobs_stay_a_table_next_to_the_details_at_every_width(browser, busy):
    edges = "rows => rows.map(row => [...row.cells].map(cell => cell.getBoundingClientRect().left))"
    async with opened(browser, busy) as page:
        await page.locator("#job-table").get_by_role("link", name="job/embed").click()
        await expect(page.locator("#details .cause")).to_be_visible()
        for width, columns in {400: 4, 820: 4, 1280: 7, 1700: 7}.items():
            await page.set_viewport_size({"width": width, "height": 800})
            head, *rows = await page.locator("#job-table tr").evaluate_all(edges)
            assert rows == [head] * 13
            assert await page.locator("#job-table th:visible").count() == columns
            assert await page.locator("#job-table .scrolls").evaluate("box => box.scrollWidth <= box.clientWidth")


async def test_the_report_is_readable_on_a_dark_phone(browser, tmp_path):
    (tmp_path / "jobs.csv").write_text("name,team,arrival,run time,gpu\none,a,0m,1h,8\ntwo,b,0m,1h,8\n")
    with (tmp_path / "report.html").open("w") as file, redirect_stdout(file):
        assert simulate([str(a_file(tmp_path, a_gpu_node("n", 8))), str(tmp_path / "jobs.csv"), "-o", "report"]) == 0
    screen = {"width": 400, "height": 800}
    async with opened(browser, (tmp_path / "report.html").as_uri(), viewport=screen, color_scheme="dark") as page:
        await expect(page.locator(".waits span")).to_contain_text("and 1h")
        assert (await page.locator(".waits span").bounding_box())["height"] > 14
        assert (await page.locator(".waits rect").first.bounding_box())["width"] > 300
        assert await page.evaluate("document.documentElement.scrollWidth") == 400
        await expect(page.locator("html")).to_have_css("background-color", "rgb(14, 19, 27)")
        await expect(page.locator("text").first).to_have_css("fill", "rgb(227, 233, 242)")
        await expect(page.locator(".background").first).to_have_css("fill", "none")
        await page.emulate_media(media="print")
        await expect(page.locator("text").first).to_have_css("fill", "rgb(0, 0, 0)")

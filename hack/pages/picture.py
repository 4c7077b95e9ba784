"""Renews docs/assets/page.png: the six-node example in `berth ui`, with its cheapest repair drawn."""

import asyncio
from pathlib import Path

from testkit.browser import berth_ui, chromium, opened

PICTURE = Path(__file__).resolve().parents[2] / "docs" / "assets" / "page.png"


async def main() -> None:
    screen = {"width": 1360, "height": 700}
    with berth_ui("example") as url:
        async with chromium() as browser, opened(browser, url, viewport=screen, device_scale_factor=1.5) as page:
            await page.click("#causes a")
            await page.locator(".repairs button").first.click()
            await page.wait_for_selector(".placed")
            await page.screenshot(path=PICTURE)


if __name__ == "__main__":
    asyncio.run(main())
